/** GraphQL reports a failure in the body of a response with status 200. */
import type { Answer } from "./service.ts";

/** The status, or for an operation that returned nothing but errors, the one that a REST service would have sent. */
export function statusMeantBy({ status, body }: Pick<Answer, "status" | "body">): number {
  if (status !== 200 || !body.includes('"errors"')) return status;
  const { errors, data } = Object(parsed(body));
  const hasData = Object.values(data ?? {}).some((value) => value !== null);
  if (hasData || !Array.isArray(errors) || typeof errors[0]?.message !== "string") return status;
  return /^INTERNAL/.test(errors[0].extensions?.code ?? "INTERNAL") ? 500 : 400;
}

function parsed(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch {
    // It is not JSON, so it is not GraphQL.
    return undefined;
  }
}
