/** Sends requests one after another, simulated and for real. Arguments: `fetch` or `http`, URL, count. */
import { get } from "node:http";
import { text } from "node:stream/consumers";

const [library, url = "", count] = process.argv.slice(2);

function request(): Promise<string> {
  if (library === "fetch") return fetch(url).then((response) => response.text());
  return new Promise((resolve, reject) =>
    get(url, (response) => resolve(text(response))).on("error", reject),
  );
}

for (let sent = 0; sent < Number(count); sent++)
  if ((await request()) !== '{"path":"/"}') throw new Error("unexpected response");
