/** A guest runs on Linux. The real system may lack these constants, or number them differently. */
import * as fs from "node:fs";

export const constants: typeof fs.constants = Object.assign(Object.create(null), fs.constants, {
  ...{ O_CREAT: 0o100, O_EXCL: 0o200, O_NOCTTY: 0o400, O_TRUNC: 0o1000, O_APPEND: 0o2000 },
  ...{ O_NONBLOCK: 0o4000, O_DSYNC: 0o1_0000, O_DIRECT: 0o4_0000, O_DIRECTORY: 0o20_0000 },
  ...{ O_NOFOLLOW: 0o40_0000, O_NOATIME: 0o100_0000, O_SYNC: 0o401_0000 },
  ...{ S_IFIFO: 0o1_0000, S_IFBLK: 0o6_0000, S_IFSOCK: 0o14_0000, S_IRWXU: 0o700, S_IXUSR: 0o100 },
  ...{ S_IRWXG: 0o70, S_IRGRP: 0o40, S_IWGRP: 0o20, S_IXGRP: 0o10 },
  ...{ S_IRWXO: 0o7, S_IROTH: 0o4, S_IWOTH: 0o2, S_IXOTH: 0o1 },
});

const signalsInOrder =
  `HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP
  TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS`.split(/\s+/);

export const signals: Readonly<Record<string, number>> = Object.assign(
  Object.create(null),
  Object.fromEntries(signalsInOrder.map((name, index) => [`SIG${name}`, index + 1])),
  { SIGIOT: 6, SIGPOLL: 29 },
);
