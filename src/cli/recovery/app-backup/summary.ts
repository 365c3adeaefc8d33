/** What `backup` and `restore` show of the backup of an app. */
import type { AppLabel } from '../../../platforms/nodejs/app-folder/layout.ts'
import { pairs } from '../../shell/terminal/table.ts'
import type { Lack } from './lacks.ts'

export interface AppSummary {
  readonly cluster: string
  readonly takenAt: string
  /** The number of stored keys, or `undefined` for an app server that stores nothing. */
  readonly copies: number | undefined
  /** The number of saved files: the uploads and the app's own files. */
  readonly files: number
  /** True if the backup contains the app's signing key. */
  readonly hasKey: boolean
  readonly lacks: readonly Lack[]
}

/**
 * True if `key` is the signing key of the app that `label`, the manifest of its data folder,
 * describes. That a key file exists is not enough: if the app gets its key from an environment
 * variable, the file may still have an earlier key.
 */
export async function isKeyOf(key: string, { authority }: AppLabel): Promise<boolean> {
  const { authorityOf } = await import('../../../platforms/nodejs/authority.ts')
  try {
    return authorityOf(key) === authority
  } catch {
    return false
  }
}

export function appSummaryText(done: string, file: string, summary: AppSummary): string {
  const { cluster, takenAt, copies, files } = summary
  return pairs([
    [done, file],
    ['cluster', cluster],
    ['taken', takenAt],
    [
      'copies',
      String(copies ?? 'none: this app server stores nothing, so back up its servers too')
    ],
    ['files', `${files}, counting uploads and all other files of the folder`],
    [
      'key',
      summary.hasKey
        ? 'in the backup'
        : 'not in the backup: the app needs the same DYNAMESH_KEY after a restore'
    ]
  ])
}
