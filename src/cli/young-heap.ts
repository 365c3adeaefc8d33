/**
 * Node.js 24 lets the heap for young objects grow to 128 MB, which a server then keeps for good.
 * With 16 MB, a server needs the same CPU time and a third less memory. V8 takes that size only at
 * its start, so `dynamesh start` replaces its own process with one that has the flag. The process
 * id, the standard streams and the environment stay.
 */
import process from 'node:process'

export const youngHeapFlag = '--max-semi-space-size=8'

/** Returns if the process cannot be replaced, as on Windows and before Node.js 22.15. */
export function restartWithSmallYoungHeap(): void {
  const { execPath, execArgv, argv, env, versions } = process
  // Whoever has tuned Node.js knows better. That includes the process that replaces this one.
  if (execArgv.length > 0 || /semi.space/.test(env['NODE_OPTIONS'] ?? '')) return
  // Further file descriptors would be closed: a parent's channel, or a secret in /dev/fd/3.
  if (process.send !== undefined || /\/fd\/\d/.test([...argv, ...Object.values(env)].join())) return
  if ('bun' in versions || 'deno' in versions) return
  try {
    process.execve?.(execPath, [execPath, youngHeapFlag, ...argv.slice(1)], env)
  } catch {
    // The platform or the permission model refuses it, and the server runs as it is.
  }
}
