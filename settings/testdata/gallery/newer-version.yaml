version: 2
runs: [{colour: blue}]
