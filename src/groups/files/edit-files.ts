/**
 * Finds the files that belong to a person's unsent edits. Ben adds an entry with a photo while
 * offline, and is removed from the group before it is sent. He can still export his edits, and hand
 * them to an owner of the group (`groups/people/edits/edit-calls.ts`), and the photo must travel
 * with them.
 *
 * No schema is known here, so the values are searched for a reference's path, `group/BYTES/HASH`.
 */
import type { Device } from '../../files/device.ts'
import { fileName } from '../../relay-formats/album.ts'
import { textOf } from '../../store/support/text.ts'
import { nameOfPath } from './paths.ts'

/**
 * Returns a test of whether the values may refer to the file of this name. A value that is no text,
 * such as an encrypted one, cannot be searched. It is assumed to refer to every unsent file.
 */
export function referenceTest(
  values: readonly Uint8Array[]
): (name: string, isUnsent: boolean) => boolean {
  const texts = values.map(value => textOf(value))
  const names = new Set(
    texts
      .flatMap(text => [...(text ?? '').matchAll(/group\/(\d+)\/([\da-f]{32})/g)])
      .map(([, bytes, hash = '']) => fileName(hash, Number(bytes)))
  )
  const hasOpaqueValue = texts.includes(undefined)
  return (name, isUnsent) => names.has(name) || (hasOpaqueValue && isUnsent)
}

/** Resolves to a test of whether a value may refer to a file that only this device has. */
export async function unsentFileTest(device: Device): Promise<(value: Uint8Array) => boolean> {
  const unsent = (await device.rows()).filter(({ kind, isSent }) => kind === undefined && !isSent)
  const names = unsent.map(({ path }) => nameOfPath(path))
  return value => {
    if (names.length === 0) return false
    const isReferredTo = referenceTest([value])
    return names.some(name => isReferredTo(name, true))
  }
}

/**
 * Yields the files on this device that the values may refer to, each with its name at a relay. Rows
 * with a `kind` are left out: parts of unfinished downloads, and queued copies and deletes.
 */
export async function* filesOfValues(
  device: Device,
  values: readonly Uint8Array[]
): AsyncGenerator<{ readonly name: string } & NonNullable<Awaited<ReturnType<Device['read']>>>> {
  const isReferredTo = referenceTest(values)
  for (const { path, kind, isSent } of await device.rows()) {
    const isPartOfDownload = kind !== undefined
    if (isPartOfDownload || !isReferredTo(nameOfPath(path), !isSent)) continue
    const found = await device.read(path)
    if (found !== undefined) yield { name: nameOfPath(path), ...found }
  }
}
