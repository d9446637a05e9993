"""Plain training loops that follow the run's clock: starling.steps and starling.epochs."""
