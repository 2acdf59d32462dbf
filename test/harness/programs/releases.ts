/** Released commits by version. The repository has no tags for them. */
export const RELEASES = {
  /** The last whose restore is a shell script. */
  '0.3.1': '588dd2cc2d0e341326ea708e51a1c604d6e62796',
  /** The last whose restore moves all data through the user's machine. */
  '0.4.0': '8cc8f944e27c352fb1edc1222daf52a5c7358d82',
  /** The last whose restore reads start scripts in its own way. */
  '0.5.0': 'a1b2a0647b2e69ab6d9cb86b3a4fb32b8b623449',
  /** The benchmark's slow CPU is calibrated with it. */
  '0.9.0': '47768adeeb6c6b5e270bdd47784ef93bc973b5f5',
  /** The last whose CRD rejects a volume's record without a member. */
  '0.10.0': 'fe7ad2d62aacfaa2c59c5f82dfbda754fb500450',
  '0.11.0': '6b3add9e730f6654e52ee4441611a0f304e9d8bb',
} as const;

export const LATEST_VERSION = '0.11.0';

/**
 * Upgrades and rollbacks are tested with this release. The older ones are built only by the benchmark, and by the
 * scenarios that finish their restores. Everything else that they stored is in test/fixtures/stored.
 */
export const LATEST_RELEASE = RELEASES[LATEST_VERSION];
