/** Matches the words with which etcd-guard says that it keeps an object, denies a request or transfers leadership. */
export const PROMISE =
  /, so \S+ stays|data stays when|protection keeps|has deletion protection|can't be (deleted|evicted|restarted|ended|drained)|has to wait|is denied|Denied,|: denied by|will deny|still checked|Leadership .* moved/;
