import * as yaml from "js-yaml";
import type { Containers } from "./containers.ts";
import { textOf } from "./files.ts";

export const { services } = yaml.load(
  textOf("compose.yaml").replaceAll("$$", () => "$"),
  { schema: yaml.YAML11_SCHEMA },
);
export const servers = Object.keys(services).filter((name) => services[name].healthcheck !== undefined);

export function containerOf(name: string, command = services[name].command) {
  const { entrypoint = ["quorumlog"], environment = {}, restart } = services[name];
  return {
    name,
    command: [...entrypoint, ...command],
    environment,
    restartsOnFailure: restart === "on-failure",
  };
}

export async function startCompose(containers: Containers): Promise<void> {
  await containers.start([...servers, "init"].map((name) => containerOf(name)));
  for (const name of servers) await containers.until(`curl -sf http://${name}:9000/readyz`);
}

export async function useAllServices(containers: Containers): Promise<void> {
  const quorumlog = (...args: string[]): string => containers.commandLine(containerOf("quorumlog", args));
  await containers.type(quorumlog("log", "append", "hello"));
  await containers.type(quorumlog("stream", "create", "orders"));
  await containers.type(quorumlog("stream", "append", "orders", "one coffee"));
  await containers.type(quorumlog("topic", "create", "greetings"));
  await containers.type(quorumlog("topic", "send", "greetings", "hello"));
}
