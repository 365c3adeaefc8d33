/**
 * Restarts a server's process with a smaller heap. Node.js lets the heap's young generation grow to
 * 64 MB, which a server then keeps for good. With 16 MB, which is two semi-spaces of 8 MB, a server
 * needs hardly more CPU time.
 *
 * V8 takes that size only at its start. So `dynamesh start` and `dynamesh relay`
 * replace their own process with one that has the flag. The process id, the standard streams and
 * the environment stay.
 */
import { fstatSync, type Stats } from 'node:fs'
import process from 'node:process'

export const youngHeapFlag = '--max-semi-space-size=8'

/** This function returns only if it does not replace the process, as on Windows. */
export function restartWithSmallYoungHeap(): void {
  const { execPath, execArgv, argv, env, platform, versions } = process
  // On Windows the attempt would print a warning.
  if ('bun' in versions || 'deno' in versions || platform === 'win32') return
  // A process that was given flags of Node.js is not restarted. A script that they preload would
  // run twice, and a debugger would lose its connection. This also keeps the restarted process,
  // which has `youngHeapFlag`, from restarting again.
  if (execArgv.length > 0 || (env['NODE_OPTIONS'] ?? '').trim() !== '') return
  // A restart closes all file descriptors but the standard streams. So it is skipped if the process
  // has a channel to its parent, or if an argument or a variable names a descriptor, such as a
  // secret in /dev/fd/3.
  if (process.send !== undefined || /\/fd\/\d/.test([...argv, ...Object.values(env)].join())) return
  // A shell may have opened a descriptor that no argument names, such as the lock of `flock 9`.
  if (hasInheritedDescriptor()) return
  try {
    process.execve?.(execPath, [execPath, youngHeapFlag, ...argv.slice(1)], env)
  } catch {
    // The platform refuses it, and the server runs as it is.
  }
}

/**
 * True if a parent has passed on a further file descriptor. Node.js has descriptors of its own too,
 * but none is a file, a folder or a socket, and it holds both ends of its own pipes. So any of
 * those three, or a single end of a pipe, is inherited.
 */
function hasInheritedDescriptor(): boolean {
  const descriptors = [...descriptorsToBeClosed()]
  const isOneEnd = (pipe: Stats): boolean =>
    descriptors.filter(({ ino }) => ino === pipe.ino).length !== 2
  return descriptors.some(
    stats =>
      stats.isFile() ||
      stats.isDirectory() ||
      stats.isSocket() ||
      (stats.isFIFO() && isOneEnd(stats))
  )
}

/**
 * The descriptors that a restart would close, because Node.js marks them as close-on-exec. It marks
 * all up to number 15, and then goes on counting until it meets a number that is not open.
 */
function* descriptorsToBeClosed(): Iterable<Stats> {
  for (let descriptor = 3; ; descriptor++)
    try {
      yield fstatSync(descriptor)
    } catch {
      if (descriptor > 15) return
    }
}
