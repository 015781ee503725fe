const range = (first: number, last: number): readonly number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

/** The requests of Apache's tools that are not served. docs/reference/compatibility.md lists their commands. */
const reasons: readonly (readonly [codes: readonly number[], reason: string])[] = [
  [
    range(50, 54),
    "accounts cannot be read or changed remotely; edit plain_acl.yml on every broker, which reloads it",
  ],
  [
    range(3_001, 3_010),
    "ACL 2.0 is not supported; set aclEnable=true, and list the accounts in plain_acl.yml",
  ],
  [[400, 401], "pop mode is not supported for remoting consumers; use pull mode or a gRPC client"],
  [
    [323],
    "a discarded transaction cannot be checked again; resend its message from TRANS_CHECK_MAX_TIME_TOPIC",
  ],
  [[513], "static topics are not supported"],
  [[354, 355, 200_056], "RocksDB stores are not supported"],
  [range(2_001, 2_004), "flow control of cold data is not supported"],
  [
    [...range(902, 908), ...range(1_001, 1_011)],
    "master-slave, controller and container modes are not supported; use quorumlog status and quorumlog log",
  ],
];

export const whyUnsupported = (code: number): string =>
  reasons.find(([codes]) => codes.includes(code))?.[1] ?? `request type ${code} not supported`;
