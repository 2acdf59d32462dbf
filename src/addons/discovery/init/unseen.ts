import { ApiError, type Resource, type ApiReader } from '../../../cluster/api/api.ts';

const OPERATOR = 'the accounts of operators are not found';
const SO: Readonly<Record<string, string>> = {
  secrets: 'certificates and passwords are named as the pods show them, and not tried',
  configmaps: 'what they tell an etcd is not known',
  poddisruptionbudgets: 'none is printed',
  nodes: 'the etcd of the control plane may be missed',
  roles: OPERATOR,
  rolebindings: OPERATOR,
  clusterroles: OPERATOR,
  clusterrolebindings: OPERATOR,
};

/** The same reads, and a line for each kind of object that there was no right to read. */
export function notingUnseen(api: ApiReader): {
  readonly api: ApiReader;
  readonly report: () => string;
} {
  const unseen = new Set<string>();
  const note =
    ({ plural }: Resource) =>
    (error: unknown) => {
      if (error instanceof ApiError && error.code === 'forbidden') unseen.add(plural);
      throw error;
    };
  return {
    api: {
      get: (resource, ...rest) => api.get(resource, ...rest).catch(note(resource)),
      list: (resource, ...rest) => api.list(resource, ...rest).catch(note(resource)),
    },
    report: () =>
      [...Map.groupBy([...unseen].toSorted(), (plural) => SO[plural] ?? 'they are left out')]
        .map(([so, plurals]) => `etcd-guard: no right to read ${plurals.join(', ')}, so ${so}\n`)
        .join(''),
  };
}
