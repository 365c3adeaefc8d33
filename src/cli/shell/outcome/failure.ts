/**
 * Formats an error for the user: what happened, what is known about a write, and what to do next. A
 * stack trace is for `--verbose` only.
 */
import type { ErrorCode, StoreError, WriteOutcome } from '../../../dynamo/core/errors.ts'
import { plainDetails } from '../../../platforms/nodejs/control/plain-error.ts'
import { printable } from '../../../store/support/escape.ts'
import { commandWords } from './command-words.ts'
import { exitCodeOf } from './exit-code.ts'

const OUTCOMES: { readonly [Outcome in WriteOutcome]: string | undefined } = {
  none: undefined,
  applied: 'applied: the write happened',
  indeterminate: 'indeterminate: the write may have happened or may still become visible'
}

const ADVICE: { readonly [Code in ErrorCode]?: string } = {
  ERR_WRITE_QUORUM:
    'try again, wait longer with --timeout, or ask for fewer acknowledgements with --w',
  ERR_READ_QUORUM: 'try again, wait longer with --timeout, or ask for fewer replies with --r',
  ERR_NOT_KNOWN_YET: 'try again when the owners of the key can be reached',
  ERR_OVERLOADED: 'try again in a moment',
  ERR_HINTS_FULL: 'try again when the owners of the key are back',
  ERR_OUTBOX_FULL: 'try again when a server can be reached',
  ERR_STORE_LOCKED: 'stop the peer that runs on this folder, or name another folder with --data',
  ERR_NOT_ADMITTED:
    'a peer gets the secret by --secret-file FILE or in DYNAMESH_SECRET; with an authority, "dynamesh ticket" issues its ticket',
  ERR_FORBIDDEN: 'act as an operator, with --join ADDR --cluster NAME --key-file FILE',
  ERR_INTERNAL: 'run it again with --verbose and report what it prints'
}

/** Lines about `error` for standard error. */
export function failureText(command: string, error: StoreError, isVerbose: boolean): string {
  const lines = [`${command}: ${printable(commandWords(error.message))} [${error.code}]`]
  const outcome = OUTCOMES[error.outcome]
  const { requestId, dot } = error.details
  if (outcome !== undefined) lines.push(`  outcome  ${outcome}`)
  if (typeof dot === 'string') lines.push(`  dot      ${printable(dot)}`)
  if (typeof requestId === 'string' && error.outcome !== 'none') {
    lines.push(
      `  request  ${printable(requestId)}: repeat the command with --request-id ${printable(requestId)}, so that it cannot count twice`
    )
  }
  const advice = adviceFor(error)
  if (advice !== undefined) lines.push(`  to do    ${advice}`)
  if (isVerbose) lines.push(...stackLines(error))
  return lines.join('\n')
}

function adviceFor({ code, details }: StoreError): string | undefined {
  // A repair asks all owners, so it has no flags for a quorum. Its message says what to do.
  if ('unfinished' in details) return undefined
  // This code is also used when another server holds the lease on a backup. That error has no
  // `location`, and the advice about the data folder would be wrong for it.
  if (code === 'ERR_STORE_LOCKED' && !('location' in details)) return undefined
  return ADVICE[code]
}

/** The result of `failureText` as one JSON object. */
export function failureJson(command: string, error: StoreError): object {
  const { code, message, outcome, retryable } = error
  const details = plainDetails(error)
  return {
    error: {
      code,
      message: commandWords(message),
      outcome,
      retryable,
      details,
      exitCode: exitCodeOf(error, command)
    }
  }
}

function stackLines(error: Error): string[] {
  const stack = (error.stack ?? '').split('\n').map(line => `  ${printable(line.trimEnd())}`)
  const cause = error.cause instanceof Error ? ['  caused by', ...stackLines(error.cause)] : []
  return [...stack, ...cause]
}
