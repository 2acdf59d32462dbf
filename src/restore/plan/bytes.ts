export function formatBytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`;
}
