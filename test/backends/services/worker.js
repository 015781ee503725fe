import { once } from "node:events";
import { isMainThread, parentPort, Worker } from "node:worker_threads";
import { serve } from "./serve.js";

if (isMainThread) serve(async () => (await once(new Worker(new URL(import.meta.url)), "message"))[0]);
else parentPort.postMessage("ok");
