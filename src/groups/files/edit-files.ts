/** Chooses the files that travel with a person's unsent edits (`groups/people/edits/edit-calls.ts`). */
import type { Device } from '../../files/device.ts'
import { fileName } from '../../relay-formats/album.ts'
import { textOf } from '../../store/support/text.ts'
import { nameOfPath } from './paths.ts'

/**
 * Returns a test of whether one of the values may refer to a file. A value that is no text, such as
 * an encrypted one, may refer to any file that `isUnsent`.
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

/** Yields the device's whole files that the values may refer to, each with its name at a relay. */
export async function* filesOfValues(
  device: Device,
  values: readonly Uint8Array[]
): AsyncGenerator<{ readonly name: string } & NonNullable<Awaited<ReturnType<Device['read']>>>> {
  const isReferredTo = referenceTest(values)
  for (const { path, kind, isSent } of await device.rows()) {
    // Only the parts of an unfinished download have a `kind`.
    if (kind !== undefined || !isReferredTo(nameOfPath(path), !isSent)) continue
    const found = await device.read(path)
    if (found !== undefined) yield { name: nameOfPath(path), ...found }
  }
}
