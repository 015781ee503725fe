export type Environment = { readonly [name: string]: string | undefined };

const ownPrefix = /^QUORUMLOG_/;
/**
 * Kubernetes injects variables such as `QUORUMLOG_PORT=tcp://10.0.0.1:40911` for each service in a
 * container's namespace.
 */
const serviceValue = /^(tcp|udp|sctp):\/\//i;
const serviceName = /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/;

/**
 * Whether to treat one of our variables as unset. Container platforms pass unset settings as empty strings.
 */
function setsNothing(name: string, value: string): boolean {
  return value.trim() === "" || serviceValue.test(value.trim()) || serviceName.test(name);
}

/** The QUORUMLOG_ variables that are really set. */
export function variablesOf(environment: Environment): Environment {
  return Object.fromEntries(
    Object.entries(environment).filter(
      ([name, value]) => ownPrefix.test(name) && value !== undefined && !setsNothing(name, value),
    ),
  );
}

/** Removes effectively unset variables from an environment, for this process and its children. */
export function dropUnset(environment: { [name: string]: string | undefined }): void {
  for (const [name, value] of Object.entries(environment))
    if (ownPrefix.test(name) && value !== undefined && setsNothing(name, value)) delete environment[name];
}
