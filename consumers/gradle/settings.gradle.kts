pluginManagement {
    repositories {
        mavenCentral()
    }
}

rootProject.name = "bank"
