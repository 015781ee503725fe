const { once } = require("node:events");
const { isDeepStrictEqual } = require("node:util");
const { receiveMessageOnPort } = require("node:worker_threads");

const { log } = console;

async function main() {
  const { port1, port2 } = new MessageChannel();
  const value = { list: [1], map: new Map([[1, new Date(0)]]) };
  for (const message of [value, 2, undefined]) port1.postMessage(message);
  const { message: copy } = receiveMessageOnPort(port2);
  log(copy !== value, isDeepStrictEqual(copy, value), port1 instanceof MessagePort, port2.hasRef());
  log(receiveMessageOnPort(port2), await once(port2, "message"), receiveMessageOnPort(port2));

  const inner = new MessageChannel();
  const bytes = new ArrayBuffer(4);
  inner.port1.postMessage("sent before the transfer");
  port1.postMessage({ reply: inner.port2, bytes }, { transfer: [inner.port2, bytes] });
  const { data, ports } = await new Promise((resolve) =>
    port2.addEventListener("message", resolve, { once: true }),
  );
  log(bytes.byteLength, data.bytes.byteLength, ports[0] === data.reply);
  log(await once(data.reply, "message"));
  try {
    port1.postMessage(Symbol("no"));
  } catch (error) {
    log(error.name, error instanceof DOMException);
  }
  port2.onmessage = (event) => log(event.data, port2.hasRef());
  port1.postMessage("delivered before the close");
  port1.close();
  await once(port2, "close");
  log("closed");

  const [sender, ...receivers] = ["a", "a", "a"].map((name) => new BroadcastChannel(name));
  for (const silent of [sender, new BroadcastChannel("b")]) silent.unref().onmessage = () => log("wrong");
  sender.postMessage("to all");
  for (const [event] of await Promise.all(receivers.map((receiver) => once(receiver, "message"))))
    log(event.data);
  for (const receiver of receivers) receiver.close();

  const blob = structuredClone(new Blob(["cloned"]));
  log(blob instanceof Blob, await blob.text());
  log(Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1));
}
void main();
