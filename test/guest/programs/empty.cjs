// Exits at once.
