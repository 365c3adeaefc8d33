/** Reads the relay's option `files`, on Node.js and in a Cloudflare Worker. */
import { OptionReader } from '../../store/support/option-reader.ts'
import { limitsOption } from '../limits/policy.ts'
import type { FileLimits } from './limits.ts'

/** True stores files within the default limits. An object has the limits that differ from those. */
export type RelayFileOptions =
  | boolean
  | { readonly limits?: { readonly [Name in keyof FileLimits]?: number | undefined } | undefined }

/** Returns the limits, or `undefined` if files are off. Throws `ERR_OPTIONS`. */
export function filesOption(given: unknown, defaults: FileLimits): FileLimits | undefined {
  if (given === undefined || given === false) return undefined
  const reader = new OptionReader('the files of the relay', given === true ? {} : given, ['limits'])
  reader.finish()
  return limitsOption('the limits of files', reader.get('limits'), defaults)
}
