"""Write-ahead log management: group commit, checkpoints and preallocation."""
