/** Released commits by version. The repository has no tags for them. */
export const RELEASES = {
  /** The benchmark's slow CPU is calibrated with it. */
  '0.9.0': '47768adeeb6c6b5e270bdd47784ef93bc973b5f5',
  /** The last whose CRD rejects a volume's record without a member. */
  '0.10.0': 'fe7ad2d62aacfaa2c59c5f82dfbda754fb500450',
  '0.12.0': '4de9426454bcb13e506fe5699b3d7f92586f27d7',
} as const;

export const LATEST_VERSION = '0.12.0';

/**
 * Upgrades and rollbacks are tested with this release. An older one is built only by the benchmark. What they
 * stored is in test/fixtures/stored.
 */
export const LATEST_RELEASE = RELEASES[LATEST_VERSION];
