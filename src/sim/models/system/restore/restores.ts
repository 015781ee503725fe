import { second } from "../../../../core/base/units.ts";
import type { CreateService } from "../../../engine/service.ts";
import { RestoredBroker } from "./broker.ts";
import { RestoredLog } from "./log.ts";
import { RestoredMetadata } from "./metadata.ts";
import type { RestoredService } from "./written.ts";

/** A broker, a metadata server and a log node that are restored under running clients. */
export const restores: CreateService = (world) => {
  const kinds = {
    broker: new RestoredBroker(world),
    metadata: new RestoredMetadata(world),
    log: new RestoredLog(world),
  };
  const services: readonly RestoredService[] = Object.values(kinds);
  let isFinished = false;
  return {
    roles: Object.fromEntries(Object.entries(kinds).map(([kind, { group }]) => [kind, group.role])),
    restWithin: 20 * second,
    get acked() {
      return services.reduce((sum, { acked }) => sum + acked, 0);
    },
    start() {
      for (const service of services) {
        service.group.start(() => isFinished);
        service.start(() => isFinished && !service.group.isRestoring);
      }
    },
    finish() {
      isFinished = true;
    },
    waitingFor: () => services.map((service) => service.waitingFor()).find(Boolean),
    checkEnd() {
      for (const service of services) service.checkEnd?.();
    },
  };
};
