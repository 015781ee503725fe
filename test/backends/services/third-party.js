import { serve } from "./serve.js";

const { API, CLIENT, SCHEME } = process.env;
const port = SCHEME === "https" ? 8443 : 8080;
const url = `${SCHEME}://${API}:${port}/v1/customers`;
const calls = {
  fetch: async () => (await (await fetch(url, { method: "POST" })).json()).id,
  axios: async () => (await (await import("axios")).default.post(url)).data.id,
  stripe: async () =>
    (
      await new (
        await import("stripe")
      ).default("placeholder", { host: API, port, protocol: SCHEME }).customers.create({})
    ).id,
};
serve(calls[CLIENT]);
