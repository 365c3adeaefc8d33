/** The simulator's worker as Preact sees it. A new setting starts a new worker. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { ActivityFeed } from '../model/activity.ts'
import type { Scene, Snapshot, WorkerCommand, WorkerReply } from './commands.ts'
import type { Setting } from './setting.ts'

export type Send = (command: WorkerCommand) => void

interface Shown {
  readonly setting: Setting
  readonly snapshot: Snapshot
  readonly scene: Scene | undefined
  readonly feed: ActivityFeed
}

const tickMs = 100

/**
 * `speed` is virtual time per real time; 0 pauses. The last simulation stays shown until the next
 * has started, so that focus stays.
 */
export function useSimulation(setting: Setting, speed: number) {
  const [shown, setShown] = useState<Shown>()
  const [failure, setFailure] = useState<string>()
  const running = useRef<{ readonly worker: Worker; unanswered: number } | undefined>(undefined)
  const send: Send = command => {
    if (running.current === undefined) return
    running.current.unanswered += 1
    running.current.worker.postMessage(command)
  }
  useEffect(() => {
    const started = {
      worker: new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' }),
      unanswered: 0
    }
    const feed = new ActivityFeed()
    started.worker.onerror = () => setFailure('its worker could not run')
    started.worker.onmessage = ({ data }: MessageEvent<WorkerReply>) => {
      if ('failure' in data) return setFailure(data.failure)
      started.unanswered -= 1
      for (const report of data.snapshot.reports) feed.add(report)
      setShown({ ...data, setting, feed })
    }
    running.current = started
    setFailure(undefined)
    send({ kind: 'begin', setting })
    return () => started.worker.terminate()
  }, [setting])
  useEffect(() => {
    if (speed === 0) return undefined
    // A worker that cannot keep up skips ticks, so that no commands pile up.
    const timer = setInterval(
      () => running.current?.unanswered === 0 && send({ kind: 'run', forMs: tickMs * speed }),
      tickMs
    )
    return () => clearInterval(timer)
  }, [speed])
  const isStarting = shown?.setting !== setting
  return { shown, failure, isStarting, send: isStarting ? () => undefined : send }
}
