import { type Task, wait } from "../../base/task.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  type MetadataOperation,
  type Watch,
  type Znode,
} from "../../io/metadata.ts";
import { integer, type MessageType, message, optional, repeated, text } from "../protocol/protobuf.ts";
import { ProtoReader, ProtoWriter } from "../protocol/protobuf-bytes.ts";
import { type BookieId, type LedgerMetadata, namesBookie } from "./ledger-metadata.ts";

/**
 * A bookie registers with an ephemeral znode at `available/ID` or `available/readonly/ID`, which lists the
 * endpoints of its services.
 */
export interface Endpoint {
  readonly id: string;
  readonly port?: number;
  readonly host?: string;
  readonly protocol: string;
}

interface Property {
  readonly key: string;
  readonly value: string;
}

export interface BookieService {
  readonly endpoints: readonly Endpoint[];
  readonly properties: readonly Property[];
}

const format: MessageType<BookieService> = message<BookieService>({
  endpoints: repeated(
    6,
    message<Endpoint>({
      id: optional(1, text),
      port: optional(2, integer),
      host: optional(3, text),
      protocol: optional(4, text),
    }),
  ),
  properties: repeated(7, message<Property>({ key: optional(1, text), value: optional(2, text) })),
});

/** The endpoint that ledger clients connect to. */
export const bookieEndpoint = "bookie";

/** Announces that the bookie states its identity on request. Apache's clients ignore it. */
export const identityProperty: Property = { key: "quorumlog.confirmsIdentity", value: "true" };

export function confirmsIdentity({ properties }: BookieService): boolean {
  return properties.some(
    ({ key, value }) => key === identityProperty.key && value === identityProperty.value,
  );
}

export function encodeBookieService(service: BookieService): Uint8Array {
  const to = new ProtoWriter(new Uint8Array(format.sizeOfFields(service)));
  format.putFields(to, service);
  return to.finish();
}

/**
 * @returns no endpoints for the empty data that bookies before 4.11 write. @throws LogError malformed-frame
 */
export function decodeBookieService(data: Uint8Array): BookieService {
  return format.getFields(new ProtoReader(data), {});
}

/** A registered bookie. */
export interface Bookie {
  readonly id: BookieId;
  /** The address for clients, as `host:port`. */
  readonly address: string;
  /** The bookie serves reads, and accepts only recovery adds. */
  readonly readOnly: boolean;
}

/** @returns the endpoint's address, or the bookie's id if it lists no complete endpoint. */
export function addressOf(id: BookieId, service: BookieService): string {
  const { host, port } = service.endpoints.find((one) => one.id === bookieEndpoint) ?? {};
  if (host === undefined || port === undefined) return id;
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Ids of the bookies that are registered as writable. @param watch fires once when they change. */
export function* writableBookieIds(
  metadata: Pick<Metadata, "children">,
  root: string,
  watch?: Watch,
): Task<readonly BookieId[]> {
  const names = yield* wait<readonly string[]>((done) => metadata.children(`${root}/available`, done, watch));
  return names.filter((name) => name !== "readonly");
}

/** Ids of the currently registered bookies. @param watch fires once when they change. */
export function* bookieIds(
  metadata: Pick<Metadata, "children">,
  root: string,
  watch?: Watch,
): Task<{ readonly writable: readonly BookieId[]; readonly readOnly: readonly BookieId[] }> {
  // A bookie that becomes read-only registers as such before it leaves `available`. Reading in this order
  // never misses it.
  const writable = yield* writableBookieIds(metadata, root, watch);
  let readOnly: readonly string[] = [];
  try {
    readOnly = yield* wait<readonly string[]>((done) =>
      metadata.children(`${root}/available/readonly`, done, watch),
    );
  } catch (fault) {
    if (!isMetadataFault(fault, "no-node")) throw fault;
  }
  return { writable, readOnly: readOnly.filter((id) => !writable.includes(id)) };
}

/**
 * Conditions for a change of a ledger's metadata that records copies on further bookies: each is still registered as
 * writable. A decommissioning looks for its bookie's ledgers once that registration has ended, and would miss a later change.
 */
export function stillWritable(
  root: string,
  before: LedgerMetadata,
  after: LedgerMetadata,
): MetadataOperation[] {
  const named = [...new Set(after.fragments.flatMap(({ bookies }) => bookies))];
  return named.filter((id) => !namesBookie(before, id)).map((id) => checkOfWritable(root, id));
}

/** Fails with `no-node` unless the bookie is registered as writable. */
export function checkOfWritable(root: string, id: BookieId): MetadataOperation {
  return { type: "check", path: `${root}/available/${id}`, version: anyVersion };
}

/** @returns undefined if the bookie is not registered. */
export function* readBookie(metadata: Metadata, root: string, id: BookieId): Task<Bookie | undefined> {
  const found = yield* readRegistration(metadata, root, id);
  return found && { id, address: addressOf(id, found.service), readOnly: found.readOnly };
}

/** @returns undefined if the bookie is not registered. */
export function* readRegistration(
  metadata: Metadata,
  root: string,
  id: BookieId,
): Task<{ readonly service: BookieService; readonly readOnly: boolean } | undefined> {
  for (const readOnly of [false, true]) {
    try {
      const path = `${root}/available/${readOnly ? "readonly/" : ""}${id}`;
      const { data } = yield* wait<Znode>((done) => metadata.get(path, done));
      return { service: decodeBookieService(data), readOnly };
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
  }
  return undefined;
}
