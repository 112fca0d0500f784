"""Problems, their catalogue, and the alerts that people and other programs receive."""
