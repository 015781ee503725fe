/** Converts the parameters and the results of `query` between JavaScript and PostgreSQL's text format. */
type Decoder = (text: string) => unknown;

const safeInteger: Decoder = (text) => (Number.isSafeInteger(Number(text)) ? Number(text) : text);
const date = (text: string, zone: string): unknown =>
  Number.isNaN(Date.parse(text + zone)) ? text : new Date(text + zone);

/** The ids are fixed in `pg_type`. */
const types: Readonly<Record<string, readonly [id: number, arrayId: number, decode: Decoder]>> = {
  bool: [16, 1000, (text) => text === "t"],
  bytea: [17, 1001, (text) => Buffer.from(text.slice(2), "hex")],
  name: [19, 1003, String],
  int8: [20, 1016, safeInteger],
  int2: [21, 1005, Number],
  int4: [23, 1007, Number],
  text: [25, 1009, String],
  oid: [26, 1028, Number],
  json: [114, 199, JSON.parse],
  float4: [700, 1021, Number],
  float8: [701, 1022, Number],
  varchar: [1043, 1015, String],
  date: [1082, 1182, String],
  timestamp: [1114, 1115, (text) => date(text, "Z")],
  timestamptz: [1184, 1185, (text) => date(text, "")],
  numeric: [1700, 1231, String],
  uuid: [2950, 2951, String],
  jsonb: [3802, 3807, JSON.parse],
};

const decoders = new Map(
  Object.values(types).flatMap(([id, arrayId, decode]): [number, Decoder][] => [
    [id, decode],
    [arrayId, (text) => decodeArray(text, decode)],
  ]),
);

export function decodeValue(typeId: number, value: Buffer | null): unknown {
  return value && (decoders.get(typeId) ?? String)(value.toString());
}

function decodeArray(text: string, decode: Decoder): unknown {
  const open: unknown[][] = [[]];
  for (const [token, quoted] of text
    .slice(text.indexOf("{"))
    .matchAll(/"((?:[^"\\]|\\.)*)"|[{}]|[^{},]+/gs)) {
    if (token === "{") open.push([]);
    else if (token === "}") open.at(-2)?.push(open.pop());
    else open.at(-1)?.push(token === "NULL" ? null : decode(quoted?.replace(/\\(.)/gs, "$1") ?? token));
  }
  return open[0]?.[0];
}

export function encodeValue(value: unknown): string | null {
  if (value === null || value === undefined) return null;
  if (value instanceof Date) return value.toISOString();
  if (value instanceof Uint8Array) return `\\x${Buffer.from(value).toString("hex")}`;
  if (!Array.isArray(value)) return typeof value === "object" ? JSON.stringify(value) : String(value);
  const elements = value.map((element) => {
    const text = encodeValue(element);
    return text === null || Array.isArray(element) ? (text ?? "NULL") : `"${text.replace(/["\\]/g, "\\$&")}"`;
  });
  return `{${elements}}`;
}
