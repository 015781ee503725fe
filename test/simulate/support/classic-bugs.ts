import { postgres, redis } from "quorumlog/simulate";
import { packagesRoot } from "./installed.ts";

const mailProvider = {
  state: { sent: [] },
  async handler(request, { sent }) {
    await new Promise((resolve) => setTimeout(resolve, 20));
    sent.push(new URL(request.url).pathname.slice(1));
    return "sent";
  },
};

/** Each service, with the test that its author would write. */
export const classicBugs = {
  wallet: {
    bug: "a lost update",
    schema: `create table wallets (id int primary key, balance int); insert into wallets select generate_series(0, 2), 0;
      create table deposits (id text primary key, wallet int);`,
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, ({ id }) =>
        history.add(id, (signal) =>
          fetch(`http://app/deposit/${Math.floor(Math.random() * 3)}/${id}`, { signal }),
        ),
      );
      const totals =
        "select id, balance, (select count(*)::int from deposits where wallet = w.id) as paid from wallets w";
      for (const wallet of await sim.query("db", totals))
        sim.always(wallet.balance === wallet.paid, "a balance is the sum of its deposits", wallet);
    },
  },
  signup: {
    bug: "a check before an insert",
    schema: "create table users (id serial, email text);",
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, ({ id }) =>
        history.add(id, (signal) => fetch(`http://app/signup/${id}`, { signal })),
      );
      history.checkAtMostOnce((await sim.query("db", "select email from users")).map(({ email }) => email));
    },
  },
  rooms: {
    bug: "write skew",
    schema: "create table bookings (id text primary key, room int, hour int);",
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, ({ id }) => {
        const [room, hour] = [Math.floor(Math.random() * 4), Math.floor(performance.now() / 400)];
        return history.add(id, (signal) => fetch(`http://app/book/${room}/${hour}/${id}`, { signal }));
      });
      const [twice] = await sim.query(
        "db",
        "select array_agg(id) as ids from bookings group by room, hour having count(*) > 1",
      );
      sim.always(twice === undefined, "no room is booked twice", twice);
    },
  },
  orders: {
    bug: "a write to two stores without an outbox",
    schema: "create table orders (id text primary key, relayed bool default false);",
    hosts: { cache: redis({ persistence: "always" }) },
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, ({ id }) =>
        history.add(id, (signal) => fetch(`http://app/order/${id}`, { signal })),
      );
      await sim.sleep(30_000);
      const shipped = await sim.query("cache", "SMEMBERS", ["shipments"]);
      for (const { id } of await sim.query("db", "select id from orders"))
        sim.always(shipped.includes(id), "every order is shipped", { id });
    },
  },
  prices: {
    bug: "a stale value in a cache",
    schema: `create table products (id int primary key, price int, version int);
      insert into products select generate_series(0, 24), 100, 1;`,
    hosts: { cache: redis({ persistence: "always" }) },
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, () => {
        const [type, id] = [
          Math.random() < 0.5 ? "raise" : "price",
          Math.floor(performance.now() / 500) % 25,
        ];
        return history.call(type, id, undefined, (signal) => fetch(`http://app/${type}/${id}`, { signal }));
      });
      await sim.sleep(10_000);
      for (const { id, price } of await sim.query("db", "select id, price from products")) {
        const shown = await sim.retry((signal) => fetch(`http://app/price/${id}`, { signal }));
        sim.always(shown.price === price, "the price shown is current", { key: `price:${id}`, price, shown });
      }
    },
  },
  stock: {
    bug: "a lock that expires under its holder",
    schema:
      "create table stock (units int); insert into stock values (1000); create table reservations (id text primary key);",
    hosts: { cache: redis({ persistence: "always" }) },
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, ({ id }) =>
        history.add(id, (signal) => fetch(`http://app/reserve/${id}`, { signal })),
      );
      const [stock] = await sim.query(
        "db",
        "select units, (select count(*)::int from reservations) as reserved from stock",
      );
      sim.always(stock.units + stock.reserved === 1_000, "every unit is in stock or reserved", stock);
    },
  },
  mailer: {
    bug: "a job that is removed before it is done",
    hosts: { cache: redis({ persistence: "always" }), "mail.example.com": mailProvider },
    async client(sim) {
      const history = sim.history();
      await sim.clients(3, ({ id }) =>
        history.add(id, (signal) => fetch(`http://app/mail/${id}`, { signal })),
      );
      while ((await sim.query("cache", "LLEN", ["mails"])) > 0) await sim.sleep(500);
      await sim.sleep(1_000);
      await history.checkNoLostWrites(sim.state("mail.example.com").sent);
    },
  },
  payouts: {
    bug: "a retry of a commit whose outcome is unknown",
    schema: "create table payouts (key text primary key, id text);",
    async client(sim) {
      const history = sim.history();
      // `call` is never sent twice, so only the service can repeat a payout.
      await sim.clients(3, ({ id }) =>
        history.call("pay", id, undefined, (signal) => fetch(`http://app/pay/${id}`, { signal })),
      );
      const [twice] = await sim.query("db", "select id from payouts group by id having count(*) > 1");
      sim.always(twice === undefined, "nothing is paid twice", twice);
    },
  },
};

/** The options of `simulate` for one service, or for its fixed twin. */
export function classicBug(name: string, isFixed: boolean) {
  const { schema, hosts, client } = classicBugs[name];
  const app = { entry: `classic-bugs/${name}.js`, env: { FIXED: Number(isFixed) } };
  return {
    name,
    root: packagesRoot,
    hosts: { app, ...(schema && { db: postgres({ schema }) }), ...hosts },
    faults: "mixed",
    setup() {},
    client,
    regressions: false,
  };
}
