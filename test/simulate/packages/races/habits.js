// Habits of services with background work. HABIT names the one that runs.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import pg from "pg";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const one = async (sql, ...values) => (await pool.query(sql, values)).rows[0];
const connection = { host: "cache" };
const isPaid = () => one("select 1 from orders where status = 'paid'");
const cancel = async () =>
  (await one("update orders set status = 'cancelled' where status = 'paid' returning 1")) ? 200 : 409;

async function ship(pauseMs = 0) {
  if (!(await isPaid())) return;
  await sleep(pauseMs);
  await one("update orders set status = 'shipped'");
}

async function poll(handle) {
  for (; ; await sleep(2_000))
    if (await one("delete from jobs where due <= now() returning 1")) await handle();
}

const habits = {
  delay() {
    void poll(ship);
    return { order: () => one("insert into jobs values (now() + interval '10 minutes')"), cancel };
  },
  pause() {
    void poll(() => ship(3_000));
    return { order: () => one("insert into jobs values (now())"), cancel };
  },
  stray: () => ({ order: cancel, cancel: () => void setTimeout(one, 20_000, "update totals set n = n + 1") }),
  // The work begins after the search has stopped watching for it.
  late: () => ({ order: () => void setTimeout(ship, 600_000), cancel }),
  hourly() {
    setInterval(ship, 3_600_000);
    return { order: isPaid, cancel };
  },
  async "nightly-schedules"() {
    const queue = new Queue("reports", { connection });
    await queue.upsertJobScheduler("often", { pattern: "* * * * *" });
    await queue.upsertJobScheduler("bull", { pattern: "0 3 * * *" });
    const boss = new (await import("pg-boss")).PgBoss(process.env.DATABASE_URL);
    await boss.start();
    for (const [name, cron] of Object.entries({ boss: "0 3 * * *", minutely: "* * * * *" })) {
      await boss.createQueue(name);
      await boss.schedule(name, cron);
    }
    const { run } = await import("graphile-worker");
    await run({ pgPool: pool, crontab: "0 3 * * * graphile", taskList: { graphile: ship } });
    return { order: isPaid, cancel };
  },
  // Correct: the order's job is delayed, and would fall due while the other pairs run.
  expiry() {
    void poll(() => one("update totals set version = version + 1"));
    async function count() {
      await one("select n from totals");
      await sleep(3_000);
      await one("update totals set n = n + 1");
    }
    return { order: () => one("insert into jobs values (now() + interval '1 minute')"), cancel: count };
  },
  // A schedule of pg-boss ships the orders that a request has released.
  async cron() {
    const boss = new (await import("pg-boss")).PgBoss(process.env.DATABASE_URL);
    await boss.start();
    await boss.createQueue("ship");
    await boss.schedule("ship", "* * * * *");
    await boss.work("ship", async () => {
      if (await one("select 1 from orders, totals where status = 'paid' and version = 1"))
        await one("update orders set status = 'shipped'");
    });
    return { order: () => one("update totals set version = 1"), cancel };
  },
  // The request adds a delayed job to a queue that also has a schedule.
  async shared() {
    const boss = new (await import("pg-boss")).PgBoss(process.env.DATABASE_URL);
    await boss.start();
    await boss.createQueue("ship");
    await boss.schedule("ship", "0 3 * * *");
    await boss.work("ship", () => ship());
    return { order: () => boss.send("ship", {}, { startAfter: 120 }), cancel };
  },
  // A gauge sends the same statement as the request.
  gauge() {
    const read = () => one("select n from totals");
    setInterval(read, 10_000);
    return { order: async () => one("update totals set n = $1", Number((await read()).n) + 1), cancel };
  },
  // The refusal is a redirect.
  redirect: () => ({
    order: () =>
      one(
        "with shipped as (update orders set status = 'shipped' where status = 'paid' returning 1) update totals set version = 1 from shipped",
      ),
    async cancel() {
      if (await isPaid())
        await one("update orders set status = 'cancelled'").then(() => one("update totals set n = n + 1"));
      return 302;
    },
  }),
  // Correct: a heartbeat has its row locked most of the time, and so commits in the middle of most restores of the data.
  async heartbeat() {
    const db = await pool.connect();
    void (async () => {
      for (; ; await sleep(100)) {
        for (const sql of ["begin", "update beats set count = count + 1 returning count"])
          await db.query(sql);
        await sleep(500);
        await db.query("commit");
      }
    })();
    return {
      order: () => one("select n from totals").then(() => one("update totals set n = n + 1")),
      cancel,
    };
  },
  // Correct: the request adds a job after its response, on the connection on which the worker polls.
  sharing() {
    const redis = new Redis(connection);
    setInterval(async () => (await redis.rpop("jobs")) && one("update totals set n = n + 1"), 200);
    async function order() {
      await one("update orders set status = 'viewed'");
      await sleep(300);
      await one("update totals set version = 1");
      void redis.lpush("jobs", "count");
    }
    return { order, cancel };
  },
  // Several blocking pops wait on one connection, each for a short time.
  pipeline() {
    const [redis, blocking] = [new Redis(connection), new Redis(connection)];
    async function pop() {
      for (;;) if (await blocking.brpop("jobs", 0.1)) await ship();
    }
    for (let i = 0; i < 3; i++) void pop();
    async function slowCancel() {
      await sleep(500);
      return cancel();
    }
    return { order: async () => void (await redis.lpush("jobs", "ship")), cancel: slowCancel };
  },
  // A webhook answers first, and then handles an event unless it has seen it.
  webhook() {
    async function handle() {
      if (!(await isPaid())) return;
      await one("update totals set n = n + 1");
      await one("update orders set status = 'credited'");
    }
    return { order: () => void setImmediate(handle), cancel: () => 200 };
  },
  // Correct: a schedule changes another column of the same row.
  async schedule() {
    await new Queue("interest", { connection }).upsertJobScheduler("tick", { every: 5_000 });
    new Worker("interest", () => one("update totals set version = version + 1"), { connection });
    return {
      order: () => one("select n from totals").then(() => one("update totals set n = n + 1")),
      cancel,
    };
  },
  // Correct: the job fails on a conflict, and is repeated.
  retry() {
    const queue = new Queue("credit", { connection });
    async function credit() {
      const { n, version } = await one("select n, version from totals");
      const update = "update totals set n = $1, version = version + 1 where version = $2 returning 1";
      if (!(await one(update, Number(n) + 10, version))) throw new Error("conflict");
    }
    new Worker("credit", credit, { connection });
    return {
      order: () => queue.add("credit", {}, { attempts: 5, backoff: 20_000 }),
      cancel: () => one("update totals set n = n + 1, version = version + 1"),
    };
  },
  // Correct, with a lease of two hours. Another job, which sends the same poll, is delivered at once.
  lease() {
    const claim = `update jobs set due = now() + interval '2 hours'
      where ctid = (select min(ctid) from jobs where due <= now()) returning ctid::text as id`;
    void (async () => {
      for (; ; await sleep(5_000)) {
        const job = await one(claim);
        if (job)
          await one(
            "with done as (delete from jobs where ctid = $1::tid) update totals set n = n + 1",
            job.id,
          );
      }
    })();
    return { order: () => one("insert into jobs values (now()), (now())"), cancel };
  },
};

const routes = await habits[process.env.HABIT]();
createServer(async (request, response) => {
  const result = await routes[request.url.slice(1)]();
  response.writeHead(typeof result === "number" ? result : 200).end();
}).listen(80);
