import { responseCodes } from "../protocol/codes.ts";
import type { Fields } from "../protocol/remoting.ts";
import { type RemotingResponse, refuse } from "../protocol/remoting-server.ts";

const updateBytesMax = 65_536;

/** Java reads properties as ISO 8859-1, so everything else is escaped. */
const escaped = (text: string): string =>
  text.replace(/[^ -[\]-~]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** Parses the properties that RocketMQ's tools exchange, which have one `key=value` per line. */
export function parseConfig(body: Uint8Array): readonly (readonly [key: string, value: string])[] {
  const text = new TextDecoder().decode(body);
  const plain = (part: string): string =>
    part.trim().replace(/\\u([\da-f]{4})/gi, (_, code) => String.fromCharCode(Number.parseInt(code, 16)));
  return text
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => {
      const [key = "", ...value] = line.split("=");
      return [plain(key), plain(value.join("="))];
    });
}

export function configResponse(config: Fields): RemotingResponse {
  const lines = Object.entries(config).map(([key, value]) => `${key}=${escaped(value)}\n`);
  // The configuration never changes while the process runs.
  return { fields: { version: '{"counter":0}' }, body: new TextEncoder().encode(lines.sort().join("")) };
}

/** A server reads its configuration only at startup, so an update succeeds only if it changes nothing. */
export function updateConfig(config: Fields, body: Uint8Array): RemotingResponse {
  if (body.length > updateBytesMax)
    return refuse(responseCodes.systemError, `an update has at most ${updateBytesMax} bytes`);
  const [key] = parseConfig(body).find(([name, value]) => config[name] !== value) ?? [];
  if (key === undefined) return {};
  const advice = Object.hasOwn(config, key)
    ? "edit the configuration file and restart the server"
    : "it has no effect on this server, or can be set only in the configuration file";
  return refuse(responseCodes.forbidden, `cannot change ${key.slice(0, 127)} at run time: ${advice}`);
}
