export const queueName = "work";
export const concurrency = 64;
export const childrenPerFlow = 3;
/** Long enough to stay in the log. */
export const paddingOf = (number: number): string => String(number).padEnd(400, ".");

/** A line of the workers' journal. It has no nested object. */
export interface JobEvent {
  /** `completed` means that the cluster has acknowledged it. */
  readonly kind: "started" | "completed" | "wrong";
  readonly id: string;
  /** The job's number, or its scheduler and iteration. For `wrong`, what was wrong. */
  readonly label: string;
  /** How often the job has been taken. */
  readonly start: number;
}
