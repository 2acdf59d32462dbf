/** Throws on any other operating system. */
export function requirePlatform(system: NodeJS.Platform): void {
  if (process.platform === system) return;
  throw new Error(`this machine is ${process.platform}, not ${system}`);
}
