"""The open database instance and the services that all its sessions share."""
