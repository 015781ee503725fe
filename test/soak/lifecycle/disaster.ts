/** The procedures of docs/operate/backup.md. */
import * as fs from "node:fs";
import { type Fleet, type Member, raftRoles } from "./fleet.ts";

const backupOf = ({ processes }: Fleet, service: string): string => processes.path("backups", service);

export async function backUp(fleet: Fleet): Promise<void> {
  for (const role of raftRoles) {
    const { id, data } = fleet.of(role)[0] as Member;
    await fleet.run("log", "transfer", "--to", id, ...fleet.groupFlags(role));
    await fleet.run("backup", "--data", data, "--to", backupOf(fleet, role));
  }
  await fleet.run("backup", "--namespace", fleet.namespace, "--to", backupOf(fleet, "streams"));
  for (const service of [...raftRoles, "streams"])
    await fleet.run("backup", "--verify", backupOf(fleet, service));
}

export async function destroy(fleet: Fleet): Promise<void> {
  await Promise.all(fleet.members.map(({ server }) => server?.kill()));
  for (const member of fleet.members) {
    fs.rmSync(member.data, { recursive: true });
    fleet.createDirectory(member);
  }
}

export async function restore(fleet: Fleet): Promise<void> {
  for (const role of raftRoles) {
    const { id, data } = fleet.of(role)[0] as Member;
    await fleet.run("restore", "--from", backupOf(fleet, role), "--data", data, "--self-id", id);
  }
  await fleet.startAll("name-server", ...raftRoles);
  const streams = ["--from", backupOf(fleet, "streams"), "--metadata", fleet.zkServers];
  await fleet.run("restore", ...streams, "--reset", "--yes", "--timeout", "2m");
  await fleet.startAll("bookie");
  await fleet.run("restore", ...streams);
  await fleet.startAll("write-proxy", "broker-proxy");
}
