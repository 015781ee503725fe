import cluster from "node:cluster";
import { serve } from "./serve.js";

if (cluster.isPrimary) cluster.fork();
else serve(() => "ok");
