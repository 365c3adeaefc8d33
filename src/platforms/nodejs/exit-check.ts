/**
 * Makes a process fail if it exits while a script's peer has writes that nobody else has. A running
 * peer keeps its process alive, so this is for a script that ends by `process.exit()`, and never
 * calls `stop()`. Nothing can be sent any more by then.
 */
import type { LastDelivery } from '../../store/peer/service/last-delivery.ts'

const unsettled = new Set<LastDelivery>()

export function checkAtExit(delivery: LastDelivery): void {
  if (unsettled.size === 0) process.on('exit', reportLosses)
  unsettled.add(delivery)
  void delivery.settled.finally(() => {
    unsettled.delete(delivery)
    if (unsettled.size === 0) process.off('exit', reportLosses)
  })
}

function reportLosses(): void {
  for (const { loss } of unsettled) {
    if (loss === undefined) continue
    process.stderr.write(`dynamesh: ${loss.message} [${loss.code}]\n`)
    // A program that has chosen its exit code keeps it.
    process.exitCode ??= 1
  }
}
