/**
 * The *manifest* is the last file of an app's archive. It has the archive's format, the app's key in
 * encrypted form, and what the archive lacks. An archive of format 1 has no manifest, and has the
 * key as a plain file.
 *
 * Whoever has the key can issue any ticket, and so read and change the live app for good. That is
 * far more than last night's data, so the key is never saved in the clear.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { appNames } from '../../../platforms/nodejs/app-folder/layout.ts'
import { cipherOf } from '../../../platforms/nodejs/backup/cipher.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import type { Lack } from './lacks.ts'

export interface Manifest {
  readonly format: 2
  /** The key file, sealed with the backup's secret, in base64. */
  readonly sealedKey?: string | undefined
  readonly lacks: readonly Lack[]
}

export const secretIn = ({ environment }: Terminal): string | undefined =>
  environment['DYNAMESH_BACKUP_SECRET']?.trim() || undefined

export async function sealKey(key: string, secret: string): Promise<string> {
  const sealed = await cipherOf(secret).seal(appNames.key, Buffer.from(key))
  return Buffer.from(sealed).toString('base64')
}

/** Returns `undefined` for a wrong secret. */
export async function openKey(sealedKey: string, secret: string): Promise<string | undefined> {
  const key = await cipherOf(secret).open(appNames.key, Buffer.from(sealedKey, 'base64'))
  return key && Buffer.from(key).toString()
}

/** Throws `ERR_STORE_VERSION` for a later format, and a plain error for damage. */
export function manifestIn(text: string, file: string): Manifest {
  const { format, sealedKey = '', lacks } = Object(JSON.parse(text)) as Record<string, unknown>
  if (typeof format === 'number' && format > 2)
    throw new StoreError(
      'ERR_STORE_VERSION',
      `${file} is of a newer dynamesh. Install that version; nothing was changed.`
    )
  if (format !== 2 || typeof sealedKey !== 'string' || !Array.isArray(lacks))
    throw new Error(`its ${appNames.manifest} cannot be read`)
  return { format, sealedKey: sealedKey || undefined, lacks: lacks as Lack[] }
}
