"""The choice of a timeout (`tradeoff`), which weighs fast failover against spurious elections.

`run` measures both at each point, `choice` picks the fastest acceptable setting, and `remedies`
says what to try if there is none.
"""
