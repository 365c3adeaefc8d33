/** Reports about members that lie, as operators get them. */
import { toHex } from '../../core/bytes.ts'
import type { Misconduct } from '../../protocol/machine/misconduct.ts'
import { textOf } from '../runtime/text.ts'

/** What this peer has seen a member do that the protocol rules out. Plain data. */
export interface MisconductReport extends Omit<Misconduct, 'key'> {
  /** The key of the first case, if it has one: as text, or else as `0x` and hexadecimal digits. */
  readonly key: string | undefined
}

export function misconductOf({ key, ...report }: Misconduct): MisconductReport {
  return { ...report, key: key && (textOf(key) ?? `0x${toHex(key)}`) }
}
