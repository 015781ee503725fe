import { test } from "node:test";
import { findRaces, postgres } from "quorumlog/simulate";

test("has no races", () =>
  findRaces({
    hosts: { shop: "./shop.js", db: postgres({ schema: "./schema.sql" }) },
    env: { DATABASE_URL: "postgres://shop@db/shop" },
    async client() {
      const post = async (path) => (await fetch(`http://shop:8080${path}`, { method: "POST" })).json();
      const order = await post("/products/1/buy");
      await post(`/orders/${order.id}/cancel`);
    },
  }));
