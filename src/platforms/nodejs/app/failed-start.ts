/**
 * Prints a failed start of the app as one plain message. Node.js prints an uncaught error with a
 * line of our source, a stack and all its fields, and those hide the sentence that says what to do.
 * Only an error that is about to end the process is printed here, so an app that catches it, or
 * handles uncaught errors, notices nothing.
 */
import { writeSync } from 'node:fs'
import process from 'node:process'
import { isMainThread } from 'node:worker_threads'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { printableLines } from '../../../store/support/escape.ts'

const failures = new WeakSet<Error>()

/**
 * Throws `error` again, and marks it to be printed plainly if it goes uncaught. Only a `StoreError`
 * other than `ERR_INTERNAL` is marked. Anything else is a bug in the app or in this library, and
 * keeps its stack.
 */
export function failStart(error: unknown): never {
  if (isMainThread && isStoreError(error) && error.code !== 'ERR_INTERNAL') {
    failures.add(error)
    process.off('uncaughtExceptionMonitor', onUncaught).on('uncaughtExceptionMonitor', onUncaught)
  }
  throw error
}

/**
 * Node.js calls this monitor just before the `uncaughtException` listeners. If the app has none,
 * one is added at this last moment, which takes the place of the default printout.
 */
function onUncaught(error: Error): void {
  if (!failures.has(error) || !isStoreError(error)) return
  if (process.listenerCount('uncaughtException') > 0) return
  process.once('uncaughtException', () => {
    writeSync(process.stderr.fd, `dynamesh: ${printableLines(error.message)} [${error.code}]\n`)
    process.exit(1)
  })
}
