/** Reports about members that lie, as operators get them. */
import { toHex } from '../../core/bytes.ts'
import type { Misconduct } from '../../protocol/machine/misconduct.ts'
import { textOf } from '../runtime/text.ts'
import type { MisconductReport } from '../api/status.ts'

export function misconductOf({ key, ...report }: Misconduct): MisconductReport {
  return { ...report, key: key && (textOf(key) ?? `0x${toHex(key)}`) }
}
