import { requests } from "../../core/broker/protocol/codes.ts";
import type { Fields } from "../../core/broker/protocol/remoting.ts";
import { fromJson } from "../../core/broker/state/entries.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import {
  type Admin,
  type AdminCommands,
  columns,
  namesrv,
  type Options,
  option,
  print,
} from "./admin-client.ts";

async function tableOf(admin: Admin, address: string): Promise<Fields> {
  const { body } = await admin.request(address, requests.getBrokerRuntimeInfo);
  return fromJson<{ table: Fields }>(body).table;
}

async function clusterList(admin: Admin): Promise<void> {
  const head = [
    "#Cluster Name",
    "#Broker Name",
    "#BID",
    "#Addr",
    "#Version",
    "#InTPS(LOAD)",
    "#OutTPS(LOAD)",
  ];
  const more = ["#Timer(Progress)", "#PCWait(ms)", "#Hour", "#SPACE", "#ACTIVATED"];
  const widths = [22, 22, 4, 22, 16, -16, -30, 22, -11, 12, 8, -10];
  const row = (cells: readonly string[]): void =>
    print(columns(cells.map((text, at) => [text, widths[at] ?? 0])));
  row([...head, ...more]);
  const order = ({ cluster, brokerName }: { cluster: string; brokerName: string }): string =>
    `${cluster} ${brokerName}`;
  const groups = Object.values(await admin.brokers()).sort((a, b) => (order(a) < order(b) ? -1 : 1));
  for (const { cluster, brokerName, brokerAddrs } of groups)
    for (const [id, address] of Object.entries(brokerAddrs)) {
      const table = await tableOf(admin, address).catch((error: Error): Fields => {
        process.stderr.write(`${error.message}\n`);
        return {};
      });
      const since = Number(table["earliestMessageTimeStamp"] ?? 0);
      const hours = since > 0 ? (Date.now() - since) / 3_600_000 : 0;
      const rate = (name: string): string => Number((table[name] ?? "0").split(" ")[0]).toFixed(2);
      row([
        cluster,
        brokerName,
        id,
        address,
        table["brokerVersionDesc"] ?? "",
        `${rate("putTps")}(0,0ms)`,
        `${rate("getTransferredTps")}(0,0ms|0,0ms)`,
        "0-0(0.0w, 0.0, 0.0)",
        "0",
        hours.toFixed(2),
        Number(table["commitLogDiskRatio"] ?? 0).toFixed(4),
        table["brokerActive"] ?? "false",
      ]);
    }
}

async function brokerStatus(admin: Admin, options: Options): Promise<void> {
  const [address, cluster] = [options.get("b"), options.get("c")];
  if ((address === undefined) === (cluster === undefined)) throw new UsageError("specify either -b or -c");
  const addresses =
    address !== undefined
      ? [address]
      : Object.values(await admin.brokers())
          .filter((one) => one.cluster === cluster)
          .flatMap(({ brokerAddrs }) => Object.values(brokerAddrs));
  for (const one of addresses)
    for (const [name, value] of Object.entries(await tableOf(admin, one)).sort(([a], [b]) =>
      a < b ? -1 : 1,
    ))
      print(`${address === undefined ? `${one.padEnd(24)} ` : ""}${name.padEnd(32)}: ${value}`);
}

export const brokerCommands: AdminCommands = {
  clusterList: {
    about: "list all brokers; the leader of each group has BID (broker id) 0",
    options: [namesrv],
    run: clusterList,
  },
  brokerStatus: {
    about: "show a broker's runtime status",
    options: [
      namesrv,
      option("b", "brokerAddr", "host:port", "this broker"),
      option("c", "clusterName", "name", "all brokers of this cluster"),
    ],
    run: brokerStatus,
  },
};
