"""What is simulated: protocols, presets, the network and the actions."""
