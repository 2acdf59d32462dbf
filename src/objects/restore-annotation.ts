/** On the StatefulSet while a restore is unfinished: its phase, its ID and the source that the user named. */
export const PHASE_ANNOTATION = 'etcd-guard.io/restore';

/** Splits the value of that annotation into its parts, without validating them. */
export function splitPhaseAnnotation(text: string): Readonly<Record<'phase' | 'id' | 'source', string>> {
  const [phase = '', id = '', source = ''] = text.split(' ');
  return { phase, id, source };
}
