import { beforeEach, describe, expect, test } from 'vitest'
import {
  backgroundRecordsPerSecondMax,
  backgroundRecordsPerSecondMin,
  foregroundTargetMs
} from '../../../../src/dynamo/core/limits.ts'
import { AdmissionControl } from '../../../../src/dynamo/protocol/machine/admission-control.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'

const io = new Io(0)
let admission: AdmissionControl
let nowMs = 0

beforeEach(() => {
  admission = new AdmissionControl({ io })
  nowMs = 0
})

function at(ms: number): AdmissionControl {
  io.begin({ ms, wallMs: ms })
  return admission
}

/** Half a second in which requests waited for the given times. */
function interval(...waitsMs: readonly number[]): void {
  for (const waitMs of waitsMs) at(nowMs).served(waitMs)
  nowMs += 500
  at(nowMs).mayStart()
}

/** The work started in one second when as much as allowed is started. */
function startedInASecond(): number {
  let started = 0
  for (const endMs = nowMs + 1000; nowMs < endMs; nowMs += 10) {
    while (at(nowMs).mayStart()) {
      admission.spend(10)
      started += 10
    }
  }
  return started
}

describe('background work', () => {
  const slow = foregroundTargetMs + 1

  test('is halved while more than one request in a hundred waits too long', () => {
    interval(1)
    interval(...Array.from({ length: 99 }, () => 1), slow)
    expect(admission.recordsPerSecond).toBe(backgroundRecordsPerSecondMax)
    interval(...Array.from({ length: 98 }, () => 1), slow)
    expect(admission.recordsPerSecond).toBe(backgroundRecordsPerSecondMax / 2)
  })

  test('speeds up step by step when requests are fast again', () => {
    interval(1)
    interval(slow)
    interval(slow)
    const least = admission.recordsPerSecond
    interval(1)
    const step = admission.recordsPerSecond - least
    interval(1)
    expect(admission.recordsPerSecond).toBe(least + 2 * step)
    expect(step).toBeLessThan(least / 4)
  })

  test('is not throttled when there are no requests', () => {
    interval(1)
    for (let round = 0; round < 20; round++) interval(slow)
    expect(admission.recordsPerSecond).toBe(backgroundRecordsPerSecondMin)
    for (let round = 0; round < 10; round++) interval()
    expect(admission.recordsPerSecond).toBe(backgroundRecordsPerSecondMax)
  })

  test('may hurry only while requests are few and fast', () => {
    interval(1, 1, 1)
    expect(admission.isQuiet).toBe(true)
    interval(...Array.from({ length: 100 }, () => 1))
    expect(admission.isQuiet).toBe(false)
    interval(1)
    expect(admission.isQuiet).toBe(true)
    admission.served(slow)
    expect(admission.isQuiet).toBe(false)
    interval()
    expect(admission.isQuiet).toBe(false)
    interval()
    expect(admission.isQuiet).toBe(true)
  })

  test('continues at a minimum rate, however long requests wait', () => {
    interval(1)
    for (let round = 0; round < 20; round++) interval(slow)
    const waitOn = (): void => at(nowMs).served(slow)
    waitOn()
    expect(startedInASecond()).toBeGreaterThan(backgroundRecordsPerSecondMin / 2)
  })

  test('keeps to its rate, and waits after overspending', () => {
    interval(1)
    for (let round = 0; round < 20; round++) interval(slow)
    while (at(nowMs).mayStart()) admission.spend(1)
    admission.spend(40)
    const waitMs = at(nowMs).waitMs()
    expect(waitMs).toBeGreaterThan(0)
    expect(at(nowMs + waitMs).mayStart()).toBe(true)
  })
})
