import { serve } from "./serve.js";

const jwt = async (key, algorithm) => {
  const { sign, verify } = (await import("jsonwebtoken")).default;
  return verify(sign({ sub: "ok" }, key, { algorithm, expiresIn: "1h" }), key).sub;
};
const jose = async (alg, keys) => {
  const library = await import("jose");
  const { privateKey, publicKey } = await keys(library);
  const token = await new library.SignJWT({ sub: "ok" })
    .setProtectedHeader({ alg })
    .setExpirationTime("1h")
    .sign(privateKey);
  return (await library.jwtVerify(token, publicKey)).payload.sub;
};
const hash = async (name) => {
  const bcrypt = (await import(name)).default;
  return (await bcrypt.compare("word", await bcrypt.hash("word", 4))) && "ok";
};
const secret = new TextEncoder().encode("x".repeat(32));
serve(
  {
    "jwt-hs256": () => jwt("x".repeat(32), "HS256"),
    "jwt-rs256": () => jwt(process.env.KEY, "RS256"),
    "jwt-es256": () => jwt(process.env.KEY, "ES256"),
    "jose-hs256": () => jose("HS256", () => ({ privateKey: secret, publicKey: secret })),
    "jose-generated": () => jose("EdDSA", (library) => library.generateKeyPair("EdDSA")),
    bcryptjs: () => hash("bcryptjs"),
    bcrypt: () => hash("bcrypt"),
  }[process.env.KIND],
);
