/* Reads from etcd's settings which peer URLs the new member has, and which it expects of the others. */
import { isHidden } from '../../pods/etcd-config/environment.ts';
import { refuse } from './refusals.ts';
import type { Settings } from './settings.ts';

export function readPeers(settings: Settings, scriptAddsMember: boolean, podName: string) {
  const entries = readList(settings, 'initial-cluster');
  if (entries.length === 0 && !scriptAddsMember) refuse({ kind: 'hidden-setting', option: 'initial-cluster' });
  const initialPeerUrls = entries.map(toPeerUrl);
  const [name = podName] = readList(settings, 'name');
  const named = entries.filter((entry) => entry.startsWith(`${name}=`)).map(toPeerUrl);
  const advertised = readList(settings, 'initial-advertise-peer-urls').map(toPeerUrl);
  // A joining etcd compares only `initial-cluster` with the member list, so it may advertise another name for itself.
  const advertisesAlias =
    !advertised.some((url) => initialPeerUrls.includes(url)) && differOnlyInHosts(named, advertised);
  const peerUrls = advertised.length === 0 || (advertisesAlias && !scriptAddsMember) ? named : advertised;
  if (peerUrls.length === 0) refuse({ kind: 'hidden-setting', option: 'initial-advertise-peer-urls' });
  return { peerUrls, scriptAddsMember, initialPeerUrls };
}

/** Returns an empty list if the option is not set, or not known. Skips empty entries, as etcd does in `initial-cluster`. */
function readList({ getValue }: Settings, option: string): readonly string[] {
  const value = getValue(option);
  return value === null || isHidden(value) ? [] : value.split(',').filter((entry) => entry !== '');
}

/** With another scheme or port, the pod may no longer listen at the URL in `initial-cluster`. */
function differOnlyInHosts(a: readonly string[], b: readonly string[]): boolean {
  const [first, second] = [a, b].map((urls) => urls.map((url) => url.replace(/\/\/.*:/, '')).toSorted());
  return first?.join() === second?.join();
}

/** Returns `URL` or `NAME=URL` as a member list shows the URL. */
function toPeerUrl(entry: string): string {
  return entry
    .replace(/^[^=]*=/, '')
    .trim()
    .replace(/\/$/, '')
    .toLowerCase();
}
