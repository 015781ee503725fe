import { connectRedis, isFixed, repeat, serve } from "./service.js";

const redis = await connectRedis();

serve({ mail: async (id) => void (await redis.rpush("mails", id)) });

void repeat(async () => {
  const id = await (isFixed ? redis.lindex("mails", 0) : redis.lpop("mails"));
  if (id === null) return false;
  await fetch(`http://mail.example.com/${id}`, { signal: AbortSignal.timeout(10_000) });
  if (isFixed) await redis.lrem("mails", 1, id);
  return true;
});
