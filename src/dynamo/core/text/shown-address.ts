/**
 * Redacts an address for errors and logs. It is truncated, and loses the parts that may be secret:
 * a private key that was put into the wrong variable, the query and the fragment (as in an invite
 * link), and `user:password@`.
 */
export function shownAddress(address: string): string {
  const shown = address
    .slice(0, 100)
    .replace(/(?<=dynamesh-key-).*$/s, '')
    .replace(/[#?].*$/s, '')
    .replace(/\/\/[^/]*@/, '//')
  return shown === address ? shown : `${shown}…`
}
