import { LogError } from "../../base/errors.ts";
import type { DigestType } from "../protocol/digest.ts";
import {
  bytes,
  enumeration,
  int64,
  integer,
  type MessageType,
  message,
  optional,
  repeated,
  required,
  text,
} from "../protocol/protobuf.ts";
import { ProtoReader, ProtoWriter } from "../protocol/protobuf-bytes.ts";
import { parseText, printText } from "../protocol/text-format.ts";
import { flawOf, type LedgerMetadata, type LedgerState } from "./ledger-metadata.ts";

interface Segment {
  readonly ensembleMember: readonly string[];
  readonly firstEntryId: number;
}

interface CustomEntry {
  readonly key?: string;
  readonly value?: Uint8Array;
}

/** Uses BookKeeper's field names, because format 2 writes them. */
interface LedgerMetadataFormat {
  readonly quorumSize: number;
  readonly ensembleSize: number;
  readonly length: number;
  readonly lastEntryId?: number | undefined;
  readonly state: LedgerState;
  readonly segment: readonly Segment[];
  readonly digestType?: DigestType | undefined;
  readonly password?: Uint8Array | undefined;
  readonly ackQuorumSize?: number | undefined;
  readonly ctime?: number | undefined;
  readonly customMetadata: readonly CustomEntry[];
  readonly cToken?: bigint | undefined;
}

const format: MessageType<LedgerMetadataFormat> = message<LedgerMetadataFormat>({
  quorumSize: required(1, integer),
  ensembleSize: required(2, integer),
  length: required(3, integer),
  lastEntryId: optional(4, integer),
  state: required(5, enumeration({ OPEN: 1, IN_RECOVERY: 2, CLOSED: 3 })),
  segment: repeated(
    6,
    message<Segment>({ ensembleMember: repeated(1, text), firstEntryId: required(2, integer) }),
  ),
  digestType: optional(7, enumeration({ CRC32: 1, HMAC: 2, CRC32C: 3, DUMMY: 4 })),
  password: optional(8, bytes),
  ackQuorumSize: optional(9, integer),
  ctime: optional(10, integer),
  customMetadata: repeated(11, message<CustomEntry>({ key: optional(1, text), value: optional(2, bytes) })),
  cToken: optional(12, int64),
});

const headline = "BookieMetadataFormatVersion\t";
const headPattern = /^BookieMetadataFormatVersion\t(\d{1,9})\n/;
const headBytesMax = headline.length + 10;

/** Encodes the data of a ledger's znode, byte for byte as BookKeeper does. */
export function encodeLedgerMetadata(metadata: LedgerMetadata): Uint8Array {
  const written: LedgerMetadataFormat = {
    quorumSize: metadata.writeQuorumSize,
    ensembleSize: metadata.ensembleSize,
    length: metadata.length,
    lastEntryId: metadata.lastEntryId,
    state: metadata.state,
    segment: metadata.fragments.map(({ bookies, firstEntryId }) => ({
      ensembleMember: bookies,
      firstEntryId,
    })),
    digestType: metadata.digestType,
    password: metadata.password,
    ackQuorumSize: metadata.ackQuorumSize,
    ctime: metadata.createdAt,
    customMetadata: [...metadata.customMetadata].map(([key, value]) => ({ key, value })),
    cToken: metadata.creationToken,
  };
  const head = new TextEncoder().encode(`${headline}${metadata.formatVersion}\n`);
  if (metadata.formatVersion === 2) {
    const body = new TextEncoder().encode(printText(format, written));
    const encoded = new Uint8Array(head.length + body.length);
    encoded.set(head);
    encoded.set(body, head.length);
    return encoded;
  }
  const to = new ProtoWriter(new Uint8Array(head.length + format.size(written)));
  to.raw(head);
  format.put(to, written);
  return to.finish();
}

/** @throws LogError malformed-frame; wrong-version for an unsupported format. */
export function decodeLedgerMetadata(data: Uint8Array): LedgerMetadata {
  const head = headPattern.exec(new TextDecoder().decode(data.subarray(0, headBytesMax)));
  if (head === null)
    throw new LogError("malformed-frame", "the znode does not start with a ledger metadata header");
  const formatVersion = Number(head[1]);
  if (formatVersion !== 2 && formatVersion !== 3)
    throw new LogError(
      "wrong-version",
      `ledger metadata format ${formatVersion} is not supported; expected 2 or 3`,
    );
  const body = data.subarray(head[0].length);
  const read =
    formatVersion === 2
      ? parseText(format, new TextDecoder().decode(body))
      : (format.get(new ProtoReader(body)) as LedgerMetadataFormat);
  const metadata: LedgerMetadata = {
    formatVersion,
    ensembleSize: read.ensembleSize,
    writeQuorumSize: read.quorumSize,
    // Writers that predate ack quorums waited for the entire write quorum.
    ackQuorumSize: read.ackQuorumSize ?? read.quorumSize,
    state: read.state,
    lastEntryId: read.lastEntryId ?? -1,
    length: read.length,
    fragments: read.segment.map(({ ensembleMember, firstEntryId }) => ({
      firstEntryId,
      bookies: ensembleMember,
    })),
    digestType: read.digestType,
    password: read.password?.slice(),
    createdAt: read.ctime,
    customMetadata: new Map(
      read.customMetadata.map(({ key = "", value = new Uint8Array(0) }) => [key, value.slice()]),
    ),
    creationToken: read.cToken,
  };
  const flaw = flawOf(metadata);
  if (flaw !== undefined) throw new LogError("malformed-frame", `ledger metadata with ${flaw}`);
  return metadata;
}
