/** The name of the cluster to which an invite leads. It is a hash of the invite's secret. */
import { toHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'

/** 128 bits, so that nobody finds a second secret for the name of a cluster. */
const hashBytes = 16

export function inviteClusterOf(secret: string): string {
  const hash = sha256(encodeUtf8(JSON.stringify(['dynamesh invite cluster', secret])))
  return `group-${toHex(hash.subarray(0, hashBytes))}`
}
