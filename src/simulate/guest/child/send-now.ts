interface Pipe {
  setBlocking(isBlocking: boolean): void;
}

/**
 * Sends a message to the parent before it returns. Otherwise a message that does not fit into the pipe waits for the
 * event loop, to which a search for races does not return, and all later messages wait behind it.
 */
export function sendNow(message: object): void {
  const key = Object.getOwnPropertySymbols(process).find(
    ({ description }) => description === "kChannelHandle",
  );
  const pipe: Pipe | undefined = key && Reflect.get(process, key);
  pipe?.setBlocking(true);
  // The only possible error is that the parent has exited.
  process.send?.(message, () => undefined);
  pipe?.setBlocking(false);
}
