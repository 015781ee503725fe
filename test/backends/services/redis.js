import { serve } from "./serve.js";

const host = process.env.CACHE;
const clients = {
  async ioredis() {
    const redis = new (await import("ioredis")).Redis({ host }).on("error", console.error);
    return () => redis.incr("visits");
  },
  async redis() {
    const redis = await (await import("redis"))
      .createClient({ url: `redis://${host}` })
      .on("error", console.error)
      .connect();
    return () => redis.incr("visits");
  },
  async redlock() {
    const redis = new (await import("ioredis")).Redis({ host }).on("error", console.error);
    const redlock = new (await import("redlock")).default([redis]);
    return () => redlock.using(["lock"], 1_000, () => redis.incr("visits"));
  },
  async bullmq() {
    const { Queue, QueueEvents, Worker } = await import("bullmq");
    const options = { connection: { host } };
    const queue = new Queue("mail", options).on("error", console.error);
    const events = new QueueEvents("mail", options).on("error", console.error);
    new Worker("mail", async (job) => job.data.n * 2, options).on("error", console.error);
    return async () => (await queue.add("double", { n: 21 })).waitUntilFinished(events);
  },
};
const work = await clients[process.env.CLIENT]();
serve(async () => `ok ${await work()}`);
