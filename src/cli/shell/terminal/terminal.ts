/**
 * The outside of the program as its commands see it: three streams, the working folder, and the
 * stop signal. A test passes its own; `program.ts` passes the process.
 *
 * Text is *made printable* by escaping the characters that could act on a terminal, because keys
 * and values come from other peers.
 */
import { fchmodSync, fstatSync } from 'node:fs'
import process from 'node:process'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { printable, printableLines } from '../../../store/support/escape.ts'

export interface Terminal {
  readonly stdin: AsyncIterable<Uint8Array>
  readonly stdinIsTerminal: boolean
  readonly stdoutIsTerminal: boolean
  readonly stderrIsTerminal: boolean
  /** Folder that relative paths start from. */
  readonly folder: string
  readonly environment: Readonly<Record<string, string | undefined>>
  /**
   * Aborts with the name of the signal, `SIGINT` or `SIGTERM`, when the program is asked to stop.
   */
  readonly interrupted: AbortSignal
  /**
   * Writes lines of text, made printable, to standard output. Rejects with {@link BrokenPipe} when
   * nobody reads it any more.
   */
  print(text: string): Promise<void>
  /** Writes bytes as they are to standard output. */
  printBytes(bytes: Uint8Array): Promise<void>
  /**
   * Call before a secret or users' data are printed. If standard output is a file that every user
   * of the machine may read, as `>` makes it, only its owner may from then on.
   */
  makeOutputPrivate(): void
  /** Writes lines of text, made printable, to standard error. */
  note(text: string): void
  /**
   * Redraws the status line on standard error; an empty line clears it. Does nothing if standard
   * error is not a terminal.
   */
  redraw(line: string): void
  /** Tells the process that started this one, when it asked to be told (`child_process.fork`). */
  tellParent(message: ParentMessage): void
}

/** What a program tells the process that forked it. */
export type ParentMessage =
  | {
      readonly type: 'ready'
      readonly peerId: string
      readonly addresses: readonly string[]
      readonly data: string
    }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }

/** What a parent sends to stop a program that it forked; losing the parent means the same. */
export const stopMessage = 'stop'

/** Resolves when the program is asked to stop. */
export function untilInterrupted({ interrupted }: Terminal): Promise<void> {
  if (interrupted.aborted) return Promise.resolve()
  return new Promise(resolve =>
    interrupted.addEventListener('abort', () => resolve(), { once: true })
  )
}

/**
 * Standard output was closed by its reader, as `head` does: a reason to stop quietly, not an error.
 */
export class BrokenPipe extends Error {
  override readonly name = 'BrokenPipe'
}

/** A {@link Terminal} over this process. */
export function processTerminal(): Terminal {
  const interrupted = interruptions()
  // Without a listener, a stream's error would crash the process. `write` learns of a failure of
  // standard output by its callback.
  process.stdout.on('error', () => {})
  process.stderr.on('error', () => {})
  const drawing = drawnLine()
  return {
    stdin: process.stdin,
    stdinIsTerminal: process.stdin.isTTY,
    stdoutIsTerminal: process.stdout.isTTY,
    stderrIsTerminal: process.stderr.isTTY,
    folder: process.cwd(),
    environment: process.env,
    interrupted,
    print: text => write(printableLines(text) + '\n'),
    printBytes: write,
    makeOutputPrivate: () => {
      if (!madePrivate(process.stdout.fd))
        drawing.above('warning: Other users of this machine may read the file of this output.\n')
    },
    note: text => drawing.above(printableLines(text) + '\n'),
    redraw: line => drawing.redraw(printable(line)),
    tellParent: message => {
      if (process.connected) process.send?.(message, undefined, {}, () => {})
    }
  }
}

/**
 * Returns false if the file stays open to all, as when another user owns it. A mode such as 640 is
 * somebody's choice, and stays. Windows has no such modes.
 */
function madePrivate(descriptor: number): boolean {
  if (process.platform === 'win32') return true
  try {
    const stats = fstatSync(descriptor)
    if (stats.isFile() && (stats.mode & 0o004) !== 0) fchmodSync(descriptor, 0o600)
    return true
  } catch {
    return false
  }
}

/**
 * Stop requests, from signals or from a parent process. A second signal ends the process at once.
 */
function interruptions(): AbortSignal {
  const controller = new AbortController()
  let signals = 0
  const interrupt = (signal: 'SIGINT' | 'SIGTERM'): void => {
    if (++signals > 1) process.exit(signal === 'SIGINT' ? 130 : 143)
    controller.abort(signal)
  }
  process.on('SIGINT', interrupt)
  process.on('SIGTERM', interrupt)
  process.on('disconnect', () => controller.abort('SIGTERM'))
  process.on('message', message => {
    if (message === stopMessage) controller.abort('SIGTERM')
  })
  // The parent may have exited before the listener was attached.
  if (process.send !== undefined && !process.connected) controller.abort('SIGTERM')
  onNpmEnded(() => controller.abort('SIGTERM'))
  return controller.signal
}

const parentPollMs = 200

/**
 * Calls `stop` when the npm script that has started this program was ended. `npx` and `npm run`
 * pass SIGTERM to a shell, which may end without passing it on. This process then gets another
 * parent, so the parent's id is polled. A script that puts the program in the background is left
 * alone, because there the parent is meant to end first.
 */
function onNpmEnded(stop: () => void): void {
  // This matches a script that begins with `dynamesh`, and has no `&`.
  const foregroundScript = /^["']?dynamesh\b[^&]*$/
  if (!foregroundScript.test(process.env['npm_lifecycle_script'] ?? '')) return
  const parent = process.ppid
  setInterval(() => (process.ppid === parent ? undefined : stop()), parentPollMs).unref()
}

/** The line at the end of standard error that is drawn over and over; other lines go above it. */
function drawnLine(): {
  readonly redraw: (line: string) => void
  readonly above: (text: string) => void
} {
  const erase = '\r\u001b[K'
  let drawn = ''
  return {
    redraw: line => {
      if (!process.stderr.isTTY) return
      // One column is left free: a full line would wrap and could not be erased. A terminal that
      // does not know its width says 0.
      const fits = line.slice(0, (process.stderr.columns || 80) - 1)
      if (fits !== drawn) process.stderr.write(erase + fits)
      drawn = fits
    },
    above: text => void process.stderr.write(drawn === '' ? text : erase + text + drawn)
  }
}

function write(data: string | Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(data, error => {
      if (error === null || error === undefined) resolve()
      else reject(outputError(error))
    })
  })
}

function outputError(error: Error): Error {
  const code = 'code' in error ? error.code : undefined
  if (code === 'EPIPE' || code === 'ERR_STREAM_DESTROYED')
    return new BrokenPipe('standard output is closed', { cause: error })
  return new StoreError('ERR_IO', `Standard output cannot be written: ${error.message}.`, {
    cause: error
  })
}
