/** How the further lines of a refusal begin. */
const OWN_LINE =
  /\n(?=Next: |Override \(|Override for the leader |If etcdctl member list |Otherwise check |Or delete |Without |Deletion protection |Its |It is down|The last copy |Moving leadership |Only if |Only once |The others have not shown |To see |TLS worked |Authentication worked |etcd now requires |If that requires |Renew the |Then make |To keep |If you mean |Bring |Unless a member |Replace |Make |Give etcd-guard |Add no |No pod is |Put a |Put the password |If the new template |Retry |See why |Wait for |Check the |Give each |Add the |If there |That data |If you restored |Voters without |Unless a pod |\[| {2}(kubectl|echo|etcd))/g;

/** No control character, and no line that the guard has not begun. */
export function hasOwnLinesOnly(message: string): boolean {
  return /^\P{Cc}+$/u.test(message.replaceAll(OWN_LINE, ''));
}
