import winston from "winston";
import { serve } from "./serve.js";

const log = winston.createLogger({
  format: winston.format.json(),
  transports: [new winston.transports.Console(), new winston.transports.File({ filename: "app.log" })],
});
serve(() => log.info("visit") && "ok");
