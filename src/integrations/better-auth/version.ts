/**
 * The versions of Better Auth that the adapter supports. `package.json` cannot name them: npm
 * checks an optional peer dependency also in an app that uses Better Auth with another database.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

/** Better Auth exports no version. It sets this global, at the latest while it starts. */
export function runningVersion(): unknown {
  return Reflect.get(Object(Reflect.get(globalThis, Symbol.for('better-auth:global'))), 'version')
}

export function mustBeSupported(version: unknown): void {
  if (typeof version !== 'string') return
  const [major, minor = 0, patch = 0] = version.split(/\D/).map(Number)
  if (major === 1 && (minor > 7 || (minor === 7 && patch >= 30))) return
  throw new StoreError(
    'ERR_OPTIONS',
    `dynameshAdapter does not fit Better Auth ${version}. Install better-auth@^1.7.30.`
  )
}
