/** Returns the lower-case host of `host:port`, `host`, `[v6]:port` or `[v6]`, or null for any other text. */
export function parseHost(address: string): string | null {
  const match = /^(?:\[(?<v6>[0-9a-fA-F:.]+)\]|(?<name>[^\s:/[\]]+))(?::(?<port>\d{1,5}))?$/.exec(address);
  if (match?.groups === undefined) return null;
  const { v6, name, port } = match.groups;
  if (port !== undefined && (Number(port) < 1 || Number(port) > 65_535)) return null;
  return (v6 ?? name ?? '').toLowerCase();
}

/** Returns the address in lower case, and appends `port` if it has none. */
export function withDefaultPort(address: string, port: number): string {
  const host = parseHost(address);
  if (host === null) return address;
  const lowerCased = address.toLowerCase();
  return /:\d+$/.test(lowerCased.replace(/^\[.*\]/, '')) ? lowerCased : `${lowerCased}:${port}`;
}
