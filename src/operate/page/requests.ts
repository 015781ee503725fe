import type { Link, Live, Page, TailEvent } from "./api.ts";
import { pathOf } from "./dom.ts";

/** The browser's own messages, such as "Failed to fetch", name neither the cause nor the remedy. */
function unreachable(cause: unknown): never {
  throw new Error("The console does not respond. Check that it is still running.", { cause });
}

/** @throws Error with the server's explanation. */
async function request(path: string, signal: AbortSignal | null): Promise<Response> {
  // `fetch` refuses a relative URL if the page's own has a user name in it.
  const url = new URL(`api/${path}`, location.origin + location.pathname);
  const response = await fetch(url, { signal }).catch(unreachable);
  if (!response.ok) throw new Error(await response.text().catch(unreachable));
  return response;
}

const requestJson = async <T>(path: string, signal: AbortSignal | null): Promise<T> =>
  (await (await request(path, signal)).json().catch(unreachable)) as T;

/** @param part `figures` omits the rows of a listing. */
export const requestPage = (
  link: Link,
  signal: AbortSignal | null,
  part: "page" | "figures" = "page",
): Promise<Page> => requestJson(`${part}/${pathOf(link)}`, signal);

/** It returns when the server has a state after the given round. */
export const requestLive = (after: number, signal: AbortSignal): Promise<Live> =>
  requestJson(`live?after=${after}`, signal);

export async function* requestTail(link: Link, signal: AbortSignal): AsyncGenerator<TailEvent> {
  const { body } = await request(pathOf(link), signal);
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; reader !== undefined;) {
    const { done, value } = await reader.read().catch(unreachable);
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) yield JSON.parse(line) as TailEvent;
  }
}
