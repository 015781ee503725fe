// The host `shop` charges the host `bank`, and retries. Unless it is fixed, the bank applies a retry again.
import { createServer, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const charges = [];

function bank({ method, url }, response) {
  const isRepeated = process.env.FIXED && charges.includes(url);
  if (method === "POST" && !isRepeated) charges.push(url);
  response.end(JSON.stringify(charges));
}

async function shop({ url }, response) {
  const charge = () =>
    new Promise((resolve) =>
      request(`http://bank${url}`, { method: "POST", signal: AbortSignal.timeout(100) })
        .on("response", (answer) => resolve(answer.on("error", () => {}).resume()))
        .on("error", () => resolve(undefined))
        .end(),
    );
  while ((await charge()) === undefined) await sleep(100);
  response.end();
}

createServer({ bank, shop }[process.env.HOSTNAME]).listen(80);
