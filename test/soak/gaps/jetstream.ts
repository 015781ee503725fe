import { checkSyncAlways, createStream, NatsClient, spawnServers, throwOnError } from "#bench/peers/nats";
import { retry } from "#harness/processes";
import type { Process } from "#harness/servers/process";
import type { System, Victim } from "./cell.ts";

/** Far below the 5 s of NATS's clients, so that a gap is the server's. Each attempt that fails counts as an error. */
const publishMsMax = 250;

/** The leader of a stream with three replicas. The writer is connected to another server. */
export function jetStream(program: string): System {
  const always = checkSyncAlways(program) === undefined;
  let ports: readonly number[] = [];
  let leader = 0;
  const connect = (at: number): Promise<NatsClient> =>
    retry("nats-server", () => NatsClient.connect(ports[at % ports.length] ?? 0));
  const victim: Victim = {
    name: "JetStream leader",
    find: async (cluster) => cluster.all[leader] as Process,
    async writers(_, stream) {
      const creator = await connect(0);
      leader = await createStream(creator, stream).finally(() => creator.close());
      const client = await connect(leader + 1);
      const query = <T>(operation: string, body: object): Promise<T> =>
        retry(operation, async () => {
          const response = await client.request(
            `$JS.API.STREAM.${operation}.${stream}`,
            Buffer.from(JSON.stringify(body)),
          );
          throwOnError(response);
          return JSON.parse(response) as T;
        });
      // Its response follows the greeting, which has the version.
      await query("INFO", {});
      return [
        {
          name: `NATS ${client.serverVersion} publish, ${always ? "synced" : "not synced"}`,
          hides: "nothing",
          lanes: 4,
          write: async (number) =>
            throwOnError(await client.request(stream, Buffer.from(`${number}`), publishMsMax)),
          async stored() {
            const { state } = await query<{ state: { last_seq: number } }>("INFO", {});
            const numbers: number[] = [];
            for (let seq = 1; seq <= state.last_seq; seq++)
              numbers.push(
                Number(atob((await query<{ message: { data: string } }>("MSG.GET", { seq })).message.data)),
              );
            return numbers;
          },
          close: () => client.close(),
        },
      ];
    },
  };
  return {
    victims: [victim],
    async start(cluster) {
      ports = await spawnServers(cluster, program, always);
    },
    ready: () => Promise.all(ports.map(async (_, at) => (await connect(at)).close())),
  };
}
