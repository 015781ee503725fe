/** The command line is invalid. `message` describes the problem, with a suggestion or the allowed values. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}
