/** What lies in the folder of an app. The app may keep files of its own there, such as its accounts. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { StoreError } from '../../../core/errors.ts'

/** The first three names are those of the starter of 0.4.0, whose folder so opens as it is. */
export const appNames = {
  key: 'key',
  store: 'server',
  uploads: 'uploads',
  label: 'app.json',
  /** The store's part of a backup that was unpacked here. The next start takes it in. */
  restored: 'server.backup'
} as const

/** False for what an empty folder may have, such as that of a new disk. */
export const isContent = (name: string): boolean => !name.startsWith('.') && name !== 'lost+found'

/** Says whose folder it is. It is written last, at the first start and by a restore. */
export interface AppLabel {
  readonly format: 1
  readonly cluster: string
  readonly authority: string
  /**
   * True once an operator has said that this folder follows other data, or has replaced its key.
   * Until then, it may have taken the place of a lost volume.
   */
  readonly takesAllDevices: boolean
  /** Is there if a start has made the key in this folder, from 0.6.0 on. */
  readonly keyMadeAtMs?: number | undefined
}

/** `undefined` for a folder in which no app has run. */
export async function readLabel(folder: string): Promise<AppLabel | undefined> {
  const file = join(folder, appNames.label)
  const text = await unlessMissing(readFile(file, 'utf8'))
  return text === undefined ? undefined : labelIn(text, file)
}

/** Throws `ERR_STORE_VERSION` or `ERR_CONFIG`. */
export function labelIn(text: string, file: string): AppLabel {
  const { format, cluster, authority, takesAllDevices, keyMadeAtMs } = fieldsOf(text)
  if (typeof format === 'number' && format > 1)
    throw new StoreError(
      'ERR_STORE_VERSION',
      `${file} is of a newer dynamesh. Install that version; nothing was changed.`
    )
  if (format === 1 && typeof cluster === 'string' && typeof authority === 'string')
    return {
      format,
      cluster,
      authority,
      takesAllDevices: takesAllDevices === true,
      ...(typeof keyMadeAtMs === 'number' && { keyMadeAtMs })
    }
  throw new StoreError(
    'ERR_CONFIG',
    `${file} is damaged, or is no file of dynamesh. Move it away, and the next start writes it again.`
  )
}

function fieldsOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>
  } catch {
    return {}
  }
}
