/** Builds HAR files as a browser writes them. */

interface Message {
  readonly headers?: Record<string, string>;
  /** An object is sent as JSON. */
  readonly body?: unknown;
}

export function textOf({ body = "", headers = {} }: Message) {
  const isJson = typeof body !== "string";
  return {
    text: isJson ? JSON.stringify(body) : body,
    headers: { ...(isJson && { "Content-Type": "application/json" }), ...headers },
  };
}

const listed = (headers: object) => Object.entries(headers).map(([name, value]) => ({ name, value }));

/** @param line such as `POST /orders`, or with an absolute URL. */
export function entry(
  line: string,
  request: Message = {},
  response: Message & { status?: number } = {},
  more = {},
) {
  const [method, target] = line.split(" ");
  const [sent, received] = [textOf(request), textOf(response)];
  return {
    startedDateTime: "2026-01-01T10:00:00.000Z",
    request: {
      method,
      url: target.startsWith("/") ? `http://localhost:3000${target}` : target,
      headers: listed(sent.headers),
      ...(sent.text !== "" && { postData: { text: sent.text } }),
    },
    response: {
      status: response.status ?? 200,
      headers: listed(received.headers),
      content: { size: received.text.length, text: received.text },
    },
    ...more,
  };
}

export function harText(entries: readonly unknown[]): string {
  return JSON.stringify({ log: { version: "1.2", entries } }, null, 2);
}
