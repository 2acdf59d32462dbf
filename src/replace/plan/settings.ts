/* Reads etcd's settings from a pod. Unlike the webhook, a replacement also reads the pod's annotations and labels. */
import { parsePod } from '../../objects/pod.ts';
import { readOption } from '../../pods/etcd-config/candidates.ts';
import { buildEnvironment, escapeDollars, isHidden, UNKNOWN_VALUE } from '../../pods/etcd-config/environment.ts';
import { guessEtcdOptions } from '../../pods/etcd-config/options.ts';
import { guessEtcdSettings, inlineConfigMaps, type EtcdSettings } from '../../pods/etcd-config/settings.ts';
import type { Container, Pod } from '../../repair/objects.ts';
import { getOwn } from '../../text/json.ts';
import type { Objects } from './observation.ts';

type Sources = Pick<Objects, 'configMaps'>;

export interface Settings extends EtcdSettings {
  /** Returns null if the variable is not set, and UNKNOWN_VALUE if a source that was not read may set it. */
  readonly getVariable: (name: string) => string | null;
}

export function readSettings(container: Container, pod: Pod, sources: Sources): Settings {
  const parsed = parsePod(pod);
  const guessed = guessEtcdSettings(inlineMetadata(container, pod), parsed, sources.configMaps);
  return {
    ...guessed,
    getValue(option) {
      const guess = guessed.getValue(option);
      if (guess === null || !isHidden(guess)) return guess;
      const inlined = inlineSources(container, pod, sources);
      // A value from a config file stays hidden, because etcd then ignores its flags and variables.
      if (guessEtcdOptions(inlined, parsed).getValue(option) !== guess) return guess;
      // Read the start script itself, because the guess does not follow a script's own variables.
      const reading = readOption(inlined, parsed, option);
      return reading.kind === 'certain' ? (reading.value ?? guess) : guess;
    },
    getVariable(name) {
      const { values } = buildEnvironment(inlineSources(container, pod, sources), parsed);
      return values.get(name) ?? (guessed.isPartial ? UNKNOWN_VALUE : null);
    },
  };
}

/** Returns the container with the values of its variables, and its mounted scripts, written out. Never store it. */
export function inlineSources(container: Container, pod: Pod, { configMaps }: Sources): Container {
  const context = { container: inlineMetadata(container, pod), pod: parsePod(pod), configMaps };
  const { env = [], args = [], envFrom = [] } = inlineConfigMaps(context);
  return { ...container, env, args, envFrom };
}

const METADATA_FIELD = /^metadata\.(annotations|labels)\['(.+)'\]$/;

/** A key that the pod lacks stays unknown, because a controller or a webhook may add it. */
function inlineMetadata(container: Container, { metadata: { annotations, labels } = {} }: Pod): Container {
  const env = (container.env ?? []).map((variable) => {
    const [, map, key = ''] = METADATA_FIELD.exec(variable.valueFrom?.fieldRef?.fieldPath ?? '') ?? [];
    const value = getOwn(map === 'labels' ? labels : annotations, key);
    return value === undefined ? variable : { name: variable.name, value: escapeDollars(value) };
  });
  return { ...container, env };
}
