/** Private keys under a passphrase, whose salt and IV are random. Source: RFC 8018, PBES2. */
import { createCipheriv, type KeyObject, pbkdf2Sync } from "node:crypto";
import type { Guest } from "../guest.ts";
import { type Bytes, der, derInteger, randomBytes, toBuffer } from "./numbers.ts";

export interface KeyEncryption {
  readonly format: unknown;
  readonly type: unknown;
  readonly cipher: string;
  readonly passphrase: string | Bytes;
}

const iterations = 2_048;
/** Object identifiers, encoded. */
const pbes2 = "2a864886f70d01050d";
const pbkdf2 = "2a864886f70d01050c";
const aesCbc: Readonly<Record<string, string>> = {
  128: "608648016503040102",
  192: "608648016503040116",
  256: "60864801650304012a",
};

function algorithm(identifier: string, parameters: Buffer): Buffer {
  return der("sequence", der("identifier", Buffer.from(identifier, "hex")), parameters);
}

export function exportEncrypted(
  guest: Guest,
  key: KeyObject,
  { format, type, cipher, passphrase }: KeyEncryption,
): string | Buffer {
  const [, bits = ""] = /^aes-?(\d+)(?:-cbc)?$/i.exec(cipher) ?? [];
  const cipherId =
    (type === "pkcs8" && aesCbc[bits]) || guest.refuse("this randomized encryption of a private key");
  const [salt, iv] = [randomBytes(guest, 16), randomBytes(guest, 16)];
  const password = typeof passphrase === "string" ? passphrase : toBuffer(passphrase);
  const encryption = createCipheriv(
    cipher,
    pbkdf2Sync(password, salt, iterations, Number(bits) / 8, "sha1"),
    iv,
  );
  const derivation = algorithm(pbkdf2, der("sequence", der("octets", salt), derInteger(BigInt(iterations))));
  const bytes = der(
    "sequence",
    algorithm(pbes2, der("sequence", derivation, algorithm(cipherId, der("octets", iv)))),
    der("octets", encryption.update(key.export({ format: "der", type: "pkcs8" })), encryption.final()),
  );
  if (format !== "pem") return bytes;
  const lines = bytes.toString("base64").replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN ENCRYPTED PRIVATE KEY-----\n${lines}-----END ENCRYPTED PRIVATE KEY-----\n`;
}
