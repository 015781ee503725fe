import type { GroupId } from "../../base/brand.ts";
import { type ByteReader, ByteWriter } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { isProgramName, type ProgramName, programNameBytesMax } from "../../commitlog/program-name.ts";
import { beginFrame } from "./peer-frame.ts";

/** What the sender runs. */
export interface ProgramFrame {
  readonly name: ProgramName;
  readonly wantsReply: boolean;
}

export function encodeProgramFrame(group: GroupId, { name, wantsReply }: ProgramFrame): Uint8Array {
  const writer = beginFrame(new ByteWriter(256), "program", group).u8(wantsReply ? 1 : 0);
  return (name === undefined ? writer : writer.ascii(name)).finish();
}

/** @throws LogError malformed-frame */
export function decodeProgramFrame(reader: ByteReader): ProgramFrame {
  const wantsReply = reader.flag();
  const name = reader.remaining === 0 ? undefined : reader.ascii(programNameBytesMax);
  reader.done();
  if (name && !isProgramName(name)) throw new LogError("malformed-frame", "an invalid name of a program");
  return { name, wantsReply };
}
