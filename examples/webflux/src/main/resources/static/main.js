// Puts the page together: who is heard, what is shown, and what the two buttons do.

import { numberTokens, set } from './elements.js';
import { Locks } from './locks.js';
import { Replica } from './replica.js';
import { Story } from './story.js';
import { LocksView, ReplicaView, Timeline } from './view.js';

const ORDER = 7;
const KEY = `order:${ORDER}`;
const WAITS = ['PT1M', 'PT1M', 'PT1M', 'PT0S']; // of the requests to each replica: one does not wait for its turn
const EVENTS_KEPT = 200;

const byId = id => document.getElementById(id);
const announce = text => set(byId('announcement'), text.replace(/\s+/g, ' '));
const timeline = new Timeline(byId('events'));
const story = new Story(byId('story'), announce);
let events = []; // the oldest first
let installments = 0; // each request pays a new one

function hear(event) {
  if (!events.some(({ id }) => id === event.id)) { // it is told again after the connection was lost
    events = [...events, event].sort((one, other) => one.at - other.at).slice(-EVENTS_KEPT);
    timeline.add(event);
  }
}

const addresses = await (await fetch('/replicas')).json();
const replicas = addresses.map(
  ({ replica, port }) => new Replica(replica, `${location.protocol}//${location.hostname}:${port}`, hear),
);
const replicaViews = replicas.map(replica => new ReplicaView(replica, byId('replicas')));
const locks = new Locks([KEY]);
const locksView = new LocksView(byId('locks'));

const ANSWERS = { 200: 'paid', 409: 'did not wait (409)', 500: 'lock lost (500)', 503: 'no Redis (503)' };

async function ask(view, wait) {
  const tell = view.asked(`Installment ${++installments}`);
  try {
    const { status } = await view.replica.post(`/orders/${ORDER}/process?takes=PT4S&wait=${wait}`);
    tell(status, ANSWERS[status] ?? `failed (${status})`);
  } catch {
    tell('failed', 'no answer');
  }
}

byId('contend').addEventListener('click', async event => {
  const button = event.currentTarget;
  button.disabled = true; // a browser opens six connections to a replica, and this needs five
  replicaViews.forEach(view => view.clearAnswers());
  await Promise.all(replicaViews.flatMap(view => WAITS.map(wait => ask(view, wait))));
  announce('All requests are answered.');
  button.disabled = false;
});

/** The replica to pause: it has the lock, and another one waits for it. */
function holder(all) {
  const lock = all.find(({ key }) => key === KEY);
  const waited = lock.waiting.some(({ replica, count }) => replica !== lock.holder && count > 0);
  return lock.held && waited ? lock.holder : undefined;
}

byId('pause').addEventListener('click', async event => {
  event.currentTarget.disabled = true;
  try {
    await holder(locks.all(replicas))?.pause();
  } catch (failure) {
    announce(failure.message);
  }
});

function show() {
  const all = locks.all(replicas);
  replicaViews.forEach(view => view.show());
  locksView.show(all);
  story.show(events, all);
  numberTokens();
  byId('redis').hidden = locks.redisAnswers(replicas);

  const resting = replicas.some(replica => replica.resting); // one at a time
  const next = resting ? undefined : holder(all);
  byId('pause').disabled = !next;
  set(byId('pause').querySelector('b'), `2. Pause ${next ? `replica ${next.name}` : 'the replica at work'}`);
}

setInterval(show, 100);
