const supported = "Node.js 26, from 26.15 on";
const testedMajors = [26];

export function selfTestFailure(version: string, detail: string): string {
  return `quorumlog/simulate failed its self-test on Node.js ${version}. It relies on Node's internals, and supports ${supported}.\n\n${detail.trim()}`;
}

/** @returns a warning, if the simulator is not tested on this version. */
export function untestedVersion(version: string): string | undefined {
  if (testedMajors.includes(Number.parseInt(version, 10))) return undefined;
  return `quorumlog/simulate is not tested on Node.js ${version}. Its self-test passed, but it supports only ${supported}.`;
}
