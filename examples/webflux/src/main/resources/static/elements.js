// What all parts of the page write into their elements. Elements are made once and then changed, so that nothing jumps
// and focus stays.

const known = new Map(); // key: its fencing tokens, the oldest first

export const make = template => document.getElementById(template).content.firstElementChild.cloneNode(true);

export const set = (element, text) => {
  if (element.textContent !== text) {
    element.textContent = text;
  }
};

export const badge = (element, name) => {
  set(element, name ?? '');
  element.dataset.replica = name ?? '';
};

export const wholeSeconds = millis => `${Math.ceil(millis / 1000)}\u00a0s`;
export const order = key => key.replace('order:', 'Order ');

/**
 * Lets the element show a fencing token, or none. They have 16 digits, of which only the order matters: so the page
 * numbers those of each lock, and has the digits for who points at one.
 */
export function showToken(element, key, token) {
  if (element.dataset.token === String(token ?? '')) {
    return;
  }
  element.dataset.key = key ?? '';
  element.dataset.token = token ?? '';
  element.title = token ? `Fencing token ${token}` : '';
  const tokens = known.get(key) ?? [];
  if (token && !tokens.includes(token)) {
    known.set(key, [...tokens, token].sort((one, other) => one - other));
  }
}

/** Writes the numbers. They change when an older token is heard of late. */
export function numberTokens() {
  for (const element of document.querySelectorAll('[data-token]')) {
    const { key, token } = element.dataset;
    set(element, token ? `#${known.get(key).indexOf(Number(token)) + 1}` : '');
  }
}
