import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { LockClient, type LockClientOptions } from "#prod/index";
import { promised } from "#prod/platform/process/promised";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { Relay } from "../../support/relay.ts";

export const failure = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "no error",
    ({ name, code, message }) => `${name} ${code}: ${message}`,
  );

/** What `LockClient` promises on any server. @param server one that grants sessions of at most 2 s. */
export function lockSuite(server: () => string): void {
  const closers: { close(): unknown }[] = [];
  let count = 0;
  let path: string;
  beforeEach(() => {
    path = `/suite/lock${count++}`;
  });
  afterEach(async () => {
    for (const one of closers.splice(0).reverse()) await one.close();
  });

  /** It asks for a longer session than it gets. */
  const open = (options: LockClientOptions = {}): LockClient => {
    const client = new LockClient({ zkServers: server(), zkTimeoutMs: 60_000, ...options });
    closers.push(client);
    return client;
  };
  const relayed = async (): Promise<[LockClient, Relay]> => {
    const relay = await new Relay(Number(server().split(":")[1])).listen();
    closers.push(relay);
    return [open({ zkServers: `127.0.0.1:${relay.port}` }), relay];
  };
  const operate = (work) => withMetadata({ zkServers: server(), zkTimeoutMs: 4_000 }, work);
  const contenders = (): Promise<string[]> => operate((zk) => promised((done) => zk.children(path, done)));
  const untilQueued = async (length: number): Promise<void> => {
    while ((await contenders()).length !== length) await sleep(10);
  };

  it("grants a new lock in the order of the calls, while its parents are being created", async () => {
    const client = open();
    const [order, calls] = [[], []];
    for (let caller = 0; caller < 20; caller++) {
      calls.push(client.acquire(`${path}/a/b`).then((lock) => order.push(caller) && lock.release()));
      await sleep(1);
    }
    await Promise.all(calls);
    expect(order).to.deep.equal([...Array(20).keys()]);
  });

  it("tries a lock without waiting for its holder, and leaves no znode", async () => {
    const [a, b] = [open(), open()];
    const lock = await a.tryAcquire(path);
    expect([await a.tryAcquire(path), await b.tryAcquire(path)]).to.deep.equal([undefined, undefined]);
    expect(await contenders()).to.have.length(1);
    await lock.release();
    expect((await b.tryAcquire(path)).token > lock.token).to.equal(true);
  });

  it("shows a lapsed lease to a holder that has blocked its event loop @slow", async () => {
    const { signal } = await open().acquire(path);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_000);
    expect(() => signal.throwIfAborted()).to.throw("was lost");
  });

  it("aborts a signal in the asynchronous context of its own call", async () => {
    const [client, tenant] = [open(), new AsyncLocalStorage()];
    const { signal } = await tenant.run("holder", () => client.acquire(path));
    const seen = [];
    signal.addEventListener("abort", () => seen.push(tenant.getStore()));
    await tenant.run("other", () => client.close());
    expect(seen).to.deep.equal(["holder"]);
  });

  it("grants a lock to one caller at a time, in order, with rising tokens", async () => {
    const [a, b] = [open(), open()];
    let holder = await a.acquire(path);
    const waiters = [];
    for (const client of [b, a, b]) await untilQueued(1 + waiters.push(client.acquire(path)));
    for (const waiter of waiters) {
      expect(await Promise.race([...waiters.slice(waiters.indexOf(waiter)), sleep(30, "waits")])).to.equal(
        "waits",
      );
      expect(holder.signal.aborted).to.equal(false);
      await holder[Symbol.asyncDispose]();
      expect(holder.signal.reason.code).to.equal("released");
      const next = await waiter;
      expect(next.token > holder.token).to.equal(true);
      await holder.release();
      holder = next;
    }
    await holder.release();
    expect(await contenders()).to.deep.equal([]);
  });

  it("leaves no znode after a timeout or an abort, and says what it waited for", async () => {
    const [a, b] = [open(), open()];
    const stop = new AbortController();
    const lock = await a.acquire(path, { signal: stop.signal });
    await b.acquire(`${path}-other`);
    const aborted = failure(b.acquire(path, { signal: stop.signal }));
    await untilQueued(2);
    expect(await failure(b.acquire(path, { timeoutMs: 300 }))).to.equal(
      `LockFault timeout: timed out after 300 ms waiting for lock ${path}, at position 2 of its queue`,
    );
    // This one ends while its znode is being created.
    const hasty = failure(b.acquire(path, { signal: stop.signal }));
    await new Promise(setImmediate);
    stop.abort();
    for (const call of [aborted, hasty]) expect(await call).to.match(/^LockFault cancelled/);
    await untilQueued(1);
    expect(lock.signal.aborted).to.equal(false);
  });

  it("leaves no orphan if the response to the creation of its znode is lost", async () => {
    const [client, relay] = await relayed();
    await (await client.acquire(path)).release();
    relay.loseResponseTo = "-lock-";
    const lock = await client.acquire(path);
    expect((await contenders()).map((name) => name.slice(-2))).to.deep.equal(["02"]);
    await lock.release();
  });

  it("aborts a holder whose znode is deleted, queues a waiter again, and keeps tokens rising in a new parent", async () => {
    const first = await open().acquire(path);
    const waiter = open().acquire(path);
    await untilQueued(2);
    const all = [...(await contenders()).map((name) => `${path}/${name}`), path];
    await operate((zk) =>
      promised((done) =>
        zk.multi(
          all.map((one) => ({ type: "remove", path: one, version: -1 })),
          done,
        ),
      ),
    );
    const second = await waiter;
    expect(first.signal.reason).to.include({ code: "lock-lost" });
    expect((await contenders()).map((name) => name.slice(-10))).to.deep.equal(["0000000000"]);
    expect(second.token > first.token).to.equal(true);
  });

  it("does not mistake a nested lock for a holder", async () => {
    const client = open();
    await client.acquire(`${path}/1`);
    await client.acquire(path);
  });

  it("aborts the signals and frees the locks when it is closed", async () => {
    const [a, b] = [open(), open()];
    const lock = await a.acquire(path);
    const waiting = failure(a.acquire(path));
    await untilQueued(2);
    await a.close();
    expect(lock.signal.reason.code).to.equal("closed");
    expect(await contenders()).to.deep.equal([]);
    for (const call of [waiting, failure(a.acquire(path))]) expect(await call).to.match(/^LockFault closed/);
    await lock.release();
    await b.acquire(path);
  });

  it("keeps a lock beyond the session timeout, aborts before a successor when cut off, and works again @slow", async () => {
    const [client, relay] = await relayed();
    const lock = await client.acquire(path);
    const successor = open()
      .acquire(path)
      .then((next) => ({ next, wasAborted: lock.signal.aborted }));
    expect(await Promise.race([successor, once(lock.signal, "abort"), sleep(3_000, "held")])).to.equal(
      "held",
    );
    relay.isCut = true;
    const { next, wasAborted } = await successor;
    expect([wasAborted, lock.signal.reason.code]).to.deep.equal([true, "lock-lost"]);
    expect(await failure(lock.release({ timeoutMs: 50 }))).to.match(
      /timeout: .* waiting for a metadata server at/,
    );
    await lock.release();
    relay.heal();
    await next.release();
    expect((await client.acquire(path)).token > next.token).to.equal(true);
  });
}
