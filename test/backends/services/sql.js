import { serve } from "./serve.js";

const url = `postgres://postgres@${process.env.DB}:5432/postgres`;
const pool = async () =>
  new (await import("pg")).default.Pool({ connectionString: url }).on("error", console.error);
const drivers = {
  async pg() {
    const db = await pool();
    return async () => (await db.query("insert into visits default values returning *")).rows;
  },
  async postgres() {
    const sql = (await import("postgres")).default(url);
    return () => sql`insert into visits default values returning *`;
  },
  async knex() {
    const db = (await import("knex")).default({ client: "pg", connection: url });
    return () => db.transaction((tx) => tx("visits").insert({}).returning("*"));
  },
  async drizzle() {
    const { pgTable, serial, uuid } = await import("drizzle-orm/pg-core");
    const db = (await import("drizzle-orm/node-postgres")).drizzle(await pool());
    const visits = pgTable("visits", { id: serial().primaryKey(), tag: uuid().defaultRandom() });
    return () => db.insert(visits).values({}).returning();
  },
  async kysely() {
    const { Kysely, PostgresDialect } = await import("kysely");
    const db = new Kysely({ dialect: new PostgresDialect({ pool: await pool() }) });
    return () => db.insertInto("visits").defaultValues().returningAll().execute();
  },
  async typeorm() {
    const { DataSource, EntitySchema } = await import("typeorm");
    const columns = {
      id: { type: "uuid", primary: true, generated: "uuid" },
      at: { type: "timestamptz", createDate: true },
    };
    const Call = new EntitySchema({ name: "call", columns });
    const db = await new DataSource({
      type: "postgres",
      url,
      entities: [Call],
      synchronize: true,
    }).initialize();
    return () => db.transaction("SERIALIZABLE", (manager) => manager.save(Call, {}));
  },
  async prisma() {
    const { PrismaPg } = await import("@prisma/adapter-pg");
    const { PrismaClient } = await import(`../${process.env.PRISMA}/client.ts`);
    const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
    return () => db.$transaction((tx) => tx.visits.create({ data: {} }));
  },
  async boss() {
    const boss = new (await import("pg-boss")).PgBoss(url).on("error", console.error);
    let worked;
    await boss.start();
    await boss.createQueue("visits");
    await boss.work("visits", async ([job]) => {
      worked = job.id;
    });
    return () => boss.send("visits").then(() => worked);
  },
};
const insert = await drivers[process.env.DRIVER]();
serve(async () => `ok ${JSON.stringify(await insert())}`);
