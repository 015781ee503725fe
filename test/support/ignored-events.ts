import type { ConnectionEvents } from "#core/io/network";

/** Handlers that do nothing. A test overrides those that it observes. */
export const ignoredEvents: ConnectionEvents = {
  opened: () => undefined,
  frame: () => undefined,
  drained: () => undefined,
  closed: () => undefined,
};
