/**
 * The released commits by version, oldest first. Their manifests, flags and stored objects must keep working. The
 * repository has no tags for them. Three commits were released as 0.1.0.
 */
export const RELEASES = {
  '0.1.0+1': '1178013353b295644fc843c8f12b081ab003c719',
  /** The first with a chart, which has no match conditions by default. */
  '0.1.0+2': 'fcda85231b93057e17305d283983fe96a26fcb24',
  /** The first with auto-protect. */
  '0.1.0+3': '407ae75a03374a6ff255115e36093657770bc96b',
  /** The last without `autoProtect.failurePolicy=FailForEtcd`. */
  '0.2.0': '455f744485257c0f6207642bd8047fe2f4249475',
  /** The first with deletion protection. */
  '0.3.0': '0ca4c8f9849a2017a090177d078567cc699e9c47',
  /** The last whose restore is a shell script. */
  '0.3.1': '588dd2cc2d0e341326ea708e51a1c604d6e62796',
  /** The last whose restore moves all data through the user's machine. */
  '0.4.0': '8cc8f944e27c352fb1edc1222daf52a5c7358d82',
  /** The last without audit mode. */
  '0.4.1': 'a20b71ef04bbce9d6bcfb0713c64ced8e3530b3d',
  /** The last that keeps no record of a trial, and whose restore reads start scripts in its own way. */
  '0.5.0': 'a1b2a0647b2e69ab6d9cb86b3a4fb32b8b623449',
  '0.6.0': '23becc195e51d16bc75a925b4957b9fd71b834fd',
  '0.7.0': '90421b8d1701d5ae42623cafc2767cb81fc63ebd',
  /** The last whose deletions don't queue. */
  '0.7.1': '2c1f1f747b979fe4e5fc3e6b4598234cadbc312b',
  /** The last whose printed overrides don't expire. */
  '0.7.2': 'cd78abe95152e43d8ac8dfbeb932f28ea84ff7a0',
  /** The first with `replace`. */
  '0.8.0': '2c51f7029f78093d9925a1b9a6a46e30197deba1',
  '0.9.0': '47768adeeb6c6b5e270bdd47784ef93bc973b5f5',
} as const;

/** Each change is tested against this release. Only the nightly tier may build older releases. */
export const LATEST_RELEASE = RELEASES['0.9.0'];
