import { parseConfig } from "../../core/broker/admin/config-requests.ts";
import { requests } from "../../core/broker/protocol/codes.ts";
import { required } from "../command/dash-command.ts";
import {
  type Admin,
  type AdminCommand,
  type AdminCommands,
  namesrv,
  option,
  print,
  targetOptions,
} from "./admin-client.ts";
import { checkWritePermission, forceOption } from "./route-changes.ts";

async function printConfigs(admin: Admin, addresses: readonly string[], code: number): Promise<void> {
  for (const address of addresses) {
    const { body } = await admin.request(address, code);
    print(`============${address}============`);
    for (const [key, value] of parseConfig(body)) print(`${key.padEnd(50)}=  ${value}`);
  }
}

const writePermission = (verb: "wipe" | "add", code: number, about: string): AdminCommand => ({
  about,
  options: [namesrv, option("b", "brokerName", "name", "the broker group; required"), forceOption],
  async run(admin, options) {
    const brokerName = required(options, "b");
    if (options.get("f") !== "true") await checkWritePermission(admin, brokerName, verb === "add");
    for (const address of admin.nameServers) {
      const count = (await admin.request(address, code, { brokerName })).fields[`${verb}TopicCount`];
      print(`${verb} write perm of broker[${brokerName}] in name server[${address}] OK, ${count}`);
    }
  },
});

export const serverCommands: AdminCommands = {
  getBrokerConfig: {
    about: "show the configuration of a broker, or of each leader of a cluster",
    options: [namesrv, ...targetOptions],
    run: async (admin, options) =>
      printConfigs(admin, await admin.targets(options), requests.getBrokerConfig),
  },
  updateBrokerConfig: {
    about: "change a key of a RocketMQ broker; quorumlog's brokers refuse any change",
    options: [
      namesrv,
      ...targetOptions,
      option("k", "key", "name", "the key; required"),
      option("v", "value", "text", "its value; required"),
    ],
    async run(admin, options) {
      const body = new TextEncoder().encode(`${required(options, "k")}=${required(options, "v")}\n`);
      for (const address of await admin.targets(options)) {
        await admin.request(address, requests.updateBrokerConfig, {}, body);
        print(`update broker config success, ${address}`);
      }
    },
  },
  getNamesrvConfig: {
    about: "show the configuration of the name servers",
    options: [namesrv],
    run: (admin) => printConfigs(admin, admin.nameServers, requests.getNameServerConfig),
  },
  wipeWritePerm: writePermission(
    "wipe",
    requests.wipeWritePermission,
    "route producers away from a broker group",
  ),
  addWritePerm: writePermission("add", requests.addWritePermission, "undo wipeWritePerm"),
};
