import { expect } from "chai";
import { PlainClient, type PlainClientOptions } from "#bench/metadata/plain-client";
import { digestIdentity } from "#core/metadata/acl";
import { operations } from "#core/metadata/codes";
import { buffer, ustring } from "#core/metadata/jute";
import { childOf } from "#core/metadata/path";
import { aclVector, authPacket, paths, pathWatch, stat } from "#core/metadata/records";
import { retry } from "#harness/processes";

const credentials = new TextEncoder().encode("super:secret");
/** The line of a configuration file that lets `connectAsSuper` read every znode. */
export const superLine = `DigestAuthenticationProvider.superDigest=${digestIdentity(credentials).id}`;

export async function connectAsSuper(
  port: number,
  more: Partial<PlainClientOptions> = {},
): ReturnType<typeof PlainClient.connect> {
  const connected = await retry("a session", () => PlainClient.connect({ port, timeOut: 40_000, ...more }));
  await connected.client.call(operations.auth, (w) =>
    authPacket.put(w, { type: 0, scheme: "digest", auth: credentials }),
  );
  return connected;
}

/** The data, stat and ACL of every znode as text, by path. `/zookeeper/config` describes the servers, and is skipped. */
export async function readAllZnodes(client: PlainClient): Promise<Record<string, string>> {
  const all: Record<string, string> = {};
  const visit = async (path: string): Promise<void> => {
    if (path === "/zookeeper/config") return;
    const [data, acl, children] = await Promise.all([
      client.call(operations.getData, (w) => pathWatch.put(w, { path, watch: false })),
      client.call(operations.getACL, (w) => ustring.put(w, path)),
      client.call(operations.getChildren, (w) => pathWatch.put(w, { path, watch: false })),
    ]);
    expect([data.err, acl.err, children.err], path).to.deep.equal([0, 0, 0]);
    const bytes = buffer.get(data.body);
    const entries = aclVector.get(acl.body)?.map(({ perms, id }) => `${id.scheme}:${id.id}:${perms}`);
    all[path] =
      `${bytes && Buffer.from(bytes).toString("base64")} ${Object.values(stat.get(data.body))} ${entries}`;
    await Promise.all((paths.get(children.body) ?? []).map((name) => visit(childOf(path, name ?? ""))));
  };
  await visit("/");
  return all;
}
