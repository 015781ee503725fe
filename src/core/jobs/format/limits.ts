import { entryBodyBytesMax } from "../../base/entry.ts";
import { kibibyte } from "../../base/units.ts";

/** The name of the program, as in `--program jobs`. */
export const jobsProgram = "jobs";

// Everything below is part of the meaning of the log, and so can change only with a new command version.

/** Lengths in UTF-16 code units. Together they keep one job's record below the size of an outcome. */
export const queueNameMax = 512;
export const idMax = 1_024;
/** Tokens, the names of workers, and the values of a queue's settings. */
export const labelMax = 256;
/** A longer text stays in the log, and the state refers to it. */
export const inlineTextMax = 256;
/** The largest text leaves space in its entry for the call that copies it forward. */
export const textBytesMax: number = entryBodyBytesMax - 4 * kibibyte;

export const callsMax = 128;
export const flowJobsMax = 20_000;
export const renewalsMax = 256;
/** The records that the calls of one command visit in loops. A call that runs out reports that more remains. */
export const commandStepsMax = 4_096;
/** How far a call follows a flow from parents to children, or back. */
export const flowStepsMax = 16_384;

/** Jobs, their log lines and dependencies, schedulers, deduplication ids and queues. `setRecordsMax` changes it. */
export const recordsMaxDefault = 2_000_000;
export const queuesMax = 100_000;
export const clientsMax = 10_000;
export const settingsMax = 32;
export const eventFieldsMax = 64;
export const metricPointsMax = 90_000;

/** The events that a queue keeps unless it has the setting `opts.maxLenEvents`. */
export const eventsDefault = 10_000;
/** A queue keeps this many events beyond its limit, so that a listener sees them even if the limit is 0. */
export const eventsSlack = 100;
/** Beyond this many events in all queues, a queue that adds one drops its oldest. */
export const allEventsMax = 2_000_000;
