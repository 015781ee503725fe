/**
 * How a program (a replicated state machine) encodes its commands and decodes their outcomes. Without these
 * methods, both are plain bytes.
 */
export interface CommandCodec<Command, Outcome> {
  encode(command: Command): Uint8Array;
  decode(outcome: Uint8Array): Outcome;
}

/** The type of a program's commands: what its `encode` takes, or else bytes. */
export type CommandOf<P> = P extends { encode(command: infer Command): Uint8Array } ? Command : Uint8Array;
/** The type of a program's outcomes: what its `decode` returns, or else bytes. */
export type OutcomeOf<P> = P extends { decode(outcome: Uint8Array): infer Outcome } ? Outcome : Uint8Array;

/** Encodes a command. @throws the program's error for an invalid command. */
export function encodeCommand<P>(program: P, command: CommandOf<P>): Uint8Array {
  const { encode } = program as Partial<CommandCodec<CommandOf<P>, unknown>>;
  return encode === undefined ? (command as Uint8Array) : encode.call(program, command);
}

/** @throws the program's error for a rejected command. */
export function decodeOutcome<P>(program: P, outcome: Uint8Array): OutcomeOf<P> {
  const { decode } = program as Partial<CommandCodec<never, OutcomeOf<P>>>;
  return decode === undefined ? (outcome as OutcomeOf<P>) : decode.call(program, outcome);
}
