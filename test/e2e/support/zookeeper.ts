import type { Client } from "node-zookeeper-client";
import zookeeper from "node-zookeeper-client";

/** Calls a callback-style method, and resolves with the first value after the error argument. */
export function call<T>(make: (done: (error: unknown, value: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    make((error, value) => (error == null ? resolve(value) : reject(error)));
  });
}

export async function connected(hosts: string): Promise<Client> {
  const client = zookeeper.createClient(hosts, { sessionTimeout: 30_000, spinDelay: 50 });
  const ready = new Promise<void>((resolve) => client.once("connected", resolve));
  client.connect();
  await ready;
  return client;
}
