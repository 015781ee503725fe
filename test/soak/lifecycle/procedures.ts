/** The procedures of docs/operate/maintain.md and docs/operate/security.md. */
import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { retry } from "#harness/processes";
import { localAddress } from "#harness/servers/server";
import type { Role } from "#prod/platform/process/roles";
import { type Fleet, idOf, type Member, type RaftRole, raftGroups } from "./fleet.ts";

/** Within this time, servers and clients use a changed file. */
const reloadMs = 5_000;
const serversPerRoleMax = 6;

const isRaft = (role: Role): role is RaftRole => role in raftGroups;

export async function createCertificates({ processes }: Fleet, directory: string): Promise<void> {
  const ids = Array.from({ length: serversPerRoleMax }, (_, n) => [
    idOf("log", n + 1),
    idOf("metadata", n + 1),
  ]);
  const peers = ids.flat().map((id, n) => `${id}-${localAddress(n + 1)}`);
  await processes.run(
    "quorumlog",
    "certs",
    "--out",
    processes.path(directory),
    "--host",
    "localhost",
    "--peers",
    peers.join(";"),
  );
}

export async function rotateCertificates(fleet: Fleet): Promise<void> {
  const { processes } = fleet;
  const install = (name: string): void =>
    fs.copyFileSync(processes.path("new-certs", name), processes.path("certs", name));
  await createCertificates(fleet, "new-certs");
  fs.appendFileSync(processes.path("certs/ca.pem"), fs.readFileSync(processes.path("new-certs/ca.pem")));
  await pause(reloadMs);
  for (const name of fs.readdirSync(processes.path("new-certs"))) if (name !== "ca.pem") install(name);
  await pause(reloadMs);
  install("ca.pem");
  await pause(2 * reloadMs);
}

async function stop({ server }: Member): Promise<void> {
  if (server !== undefined && (await server.stop()) !== 0) throw server.exitError();
}

export async function restartAll(fleet: Fleet, role: Role): Promise<void> {
  for (const member of fleet.of(role).filter(({ server }) => server !== undefined)) {
    await stop(member);
    await fleet.start(member);
  }
}

/** Starts a new or moved server. */
export async function join(fleet: Fleet, member: Member): Promise<void> {
  const { role, id, peerPort } = member;
  if (!isRaft(role)) return await fleet.start(member);
  if (role === "log") member.settings["join"] = true;
  await fleet.run("log", "add", `${id}=${localAddress(peerPort)}`, ...fleet.groupFlags(role));
  await fleet.start(member);
  const checkVoters = async (): Promise<void> => {
    const output = await fleet.run("log", "members", "--json", ...fleet.groupFlags(role));
    const { members } = JSON.parse(output) as { members: { vote: boolean; reason: string }[] };
    if (members.some(({ vote, reason }) => !vote || reason !== "")) throw new Error(output);
  };
  await retry(`${role} ${id} has no vote`, checkVoters);
}

export async function grow(fleet: Fleet, role: Role, size: number): Promise<void> {
  const added: Member[] = [];
  while (fleet.of(role).length < size) added.push(await fleet.plan(role));
  // A standalone server has no peer port.
  if (role === "metadata") await restartAll(fleet, role);
  for (const member of added) await join(fleet, member);
}

/** With its data. */
export async function move(fleet: Fleet, member: Member): Promise<void> {
  const location = await fleet.allocate(member.role);
  await stop(member);
  if (member.role === "bookie") member.settings["bookieId"] ??= localAddress(member.port);
  fs.renameSync(member.data, location.data);
  await join(fleet, Object.assign(member, location));
}

/** Adds a successor for each server, and then removes that server. */
export async function replaceAll(fleet: Fleet, role: RaftRole): Promise<void> {
  for (const member of fleet.of(role)) {
    await join(fleet, await fleet.plan(role));
    await fleet.run("log", "remove", member.id, ...fleet.groupFlags(role));
    await retire(fleet, member);
  }
  await restartAll(fleet, role);
}

export async function retire(fleet: Fleet, member: Member): Promise<void> {
  fleet.members = fleet.members.filter((other) => other !== member);
  await stop(member);
  fs.rmSync(member.data, { recursive: true });
}

/** Brokers and proxies read the list of name servers at startup. */
export async function growNameServers(fleet: Fleet, size: number): Promise<void> {
  await grow(fleet, "name-server", size);
  await restartAll(fleet, "broker");
  await restartAll(fleet, "broker-proxy");
}
