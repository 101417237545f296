import { InvalidArgumentError, Option } from 'commander'
import { signals, type Signal } from '../../model/requests.ts'
import { parseSignals, signalAdvice } from '../../presentation/signal-notation.ts'

const help = 'Name an intended effect on requests, so that it does not stop the rollout: ' +
  'failed, refused, slow or idle. Can be repeated.'

export function expectOption (description: string = help): Option {
  return new Option('--expect <signal>', description).argParser(addSignals)
}

function addSignals (text: string, earlier: Signal[] = []): Signal[] {
  const added = parseSignals(text)
  if (added === null) throw new InvalidArgumentError(signalAdvice)
  return signals.filter((signal) => earlier.includes(signal) || added.includes(signal))
}
