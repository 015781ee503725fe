import "dotenv/config";
import { serve } from "../serve.js";

serve(() => process.env.ANSWER);
