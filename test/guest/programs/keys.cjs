// Prints everything that is random in node:crypto, after OpenSSL has verified it.
const assert = require("node:assert/strict");
const crypto = require("node:crypto");
const { promisify } = require("node:util");

const { constants, subtle } = crypto;
const data = Buffer.from("message");
const print = (bytes) => console.log(Buffer.from(bytes).toString("base64"));

function signs({ privateKey, publicKey }, hash, options) {
  const pem = privateKey.export({ type: "pkcs8", format: "pem" });
  const signatures = [crypto.sign(hash, data, { key: privateKey, ...options })];
  if (hash)
    signatures.push(
      crypto
        .createSign(hash)
        .update("mess")
        .update(data.subarray(4))
        .sign({ key: pem, ...options }),
    );
  for (const signature of signatures) {
    assert(crypto.verify(hash, data, { key: publicKey, ...options }, signature));
    print(signature);
  }
}

async function keyPairs() {
  for (const type of ["ed25519", "ed448"]) signs(await promisify(crypto.generateKeyPair)(type), null);
  for (const namedCurve of ["P-256", "secp384r1", "P-521", "secp256k1"]) {
    const pair = crypto.generateKeyPairSync("ec", { namedCurve });
    for (const hash of [null, "sha1", "RSA-SHA256", "sha512"])
      for (const dsaEncoding of ["der", "ieee-p1363"]) signs(pair, hash, { dsaEncoding });
  }
  for (const modulusLength of [1024, 1025]) {
    const pair = crypto.generateKeyPairSync("rsa", { modulusLength, publicExponent: 3 });
    assert.equal(pair.publicKey.asymmetricKeyDetails.modulusLength, modulusLength);
    for (const saltLength of [undefined, 20, constants.RSA_PSS_SALTLEN_DIGEST])
      signs(pair, "sha256", { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength });
    const key = pair.publicKey.export({ type: "spki", format: "pem" });
    for (const options of [{}, { oaepHash: "sha256", oaepLabel: data }]) {
      const ciphertext = crypto.publicEncrypt({ key, ...options }, data);
      assert.deepEqual(crypto.privateDecrypt({ key: pair.privateKey, ...options }, ciphertext), data);
      print(ciphertext);
    }
    const padded = crypto.publicEncrypt({ key, padding: constants.RSA_PKCS1_PADDING }, data);
    const block = crypto.privateDecrypt({ key: pair.privateKey, padding: constants.RSA_NO_PADDING }, padded);
    assert.deepEqual([block.readUInt16BE(), block.subarray(block.indexOf(0, 2) + 1)], [2, data]);
    print(padded);
    assert.throws(() => crypto.publicEncrypt(key, Buffer.alloc(200)), /too large/);
  }
  assert.throws(() => crypto.generateKeyPairSync("ec", { namedCurve: "none" }), /curve/);
  assert.throws(() => crypto.generateKeyPairSync("rsa", { modulusLength: 1024, publicExponent: 2 }));
}

function encodings() {
  for (const [format, cipher] of [
    ["pem", "aes-256-cbc"],
    ["der", "aes128"],
    ["pem", "aes-192-cbc"],
    ["der"],
  ]) {
    const privateKeyEncoding = { type: "pkcs8", format, cipher, passphrase: cipher && "secret" };
    const pair = crypto.generateKeyPairSync("x25519", {
      privateKeyEncoding,
      publicKeyEncoding: { format: "jwk" },
    });
    const key = crypto.createPrivateKey({ key: pair.privateKey, ...privateKeyEncoding });
    assert.deepEqual(crypto.createPublicKey(key).export({ format: "jwk" }), pair.publicKey);
    print(pair.privateKey);
    if (cipher) print(key.export(privateKeyEncoding));
  }
}

function secrets() {
  for (const create of [() => crypto.createECDH("prime256v1"), () => crypto.getDiffieHellman("modp14")]) {
    const [a, b] = [create(), create()];
    for (const party of [a, b]) print(party.generateKeys());
    assert.deepEqual(a.computeSecret(b.getPublicKey()), b.computeSecret(a.getPublicKey()));
  }
  print(crypto.generateKeySync("aes", { length: 256 }).export());
  const prime = crypto.generatePrimeSync(128);
  assert(crypto.checkPrimeSync(prime));
  print(prime);
}

async function webCrypto() {
  const options = { hash: "SHA-256", namedCurve: "P-384", saltLength: 32, length: 256, iv: Buffer.alloc(12) };
  Object.assign(options, { modulusLength: 1024, publicExponent: Uint8Array.of(1, 0, 1) });
  const generate = async (algorithm, usages) => {
    const key = await subtle.generateKey(algorithm, true, usages);
    const { privateKey = key, publicKey = key } = key;
    assert(privateKey instanceof CryptoKey);
    print(JSON.stringify(await subtle.exportKey("jwk", privateKey)));
    return { privateKey, publicKey };
  };
  for (const name of ["ECDSA", "Ed25519", "RSA-PSS", "RSASSA-PKCS1-v1_5", "HMAC"]) {
    const algorithm = { name, ...options };
    const { privateKey, publicKey } = await generate(algorithm, ["sign", "verify"]);
    const signature = await subtle.sign(algorithm, privateKey, data);
    assert(await subtle.verify(algorithm, publicKey, signature, data));
    print(signature);
  }
  for (const name of ["RSA-OAEP", "AES-GCM"]) {
    const algorithm = { name, ...options };
    const { privateKey, publicKey } = await generate(algorithm, ["encrypt", "decrypt"]);
    const ciphertext = await subtle.encrypt(algorithm, publicKey, data);
    assert.deepEqual(Buffer.from(await subtle.decrypt(algorithm, privateKey, ciphertext)), data);
    print(ciphertext);
  }
}

void keyPairs().then(encodings).then(secrets).then(webCrypto);
